package sitehealth

import (
	"cmp"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// A path has a problem when it has had only bad responses for this many requests and this long.
	badRequests = 3
	badTime     = time.Minute
	// fastPerDelay is how many fast responses a path needs for each earlier delay to count as fast. Long polls have fewer.
	fastPerDelay = 10
)

// path is what is known about one path, or about all paths that match a pattern.
type path struct {
	requests     uint64
	fast, delays uint64 // its fast responses, and how often they have followed slow ones
	seen, worked time.Time
	wasFast      time.Time
	isDelayed    bool // it has been slow since its last fast response

	streak  streak
	problem *object.FailingPath

	hour           time.Time // of current
	current, prior object.PathSample
}

// streak has the bad responses of a path since its last good one.
type streak struct {
	since                 time.Time
	before                counts // of the site at that time
	failed, broken, stuck uint64
	status                int
}

// evidence is what the responses in one report show about a path.
type evidence struct {
	recovered bool   // a response was as good as the earlier ones
	answered  bool   // a response was successful, however slow
	broken    uint64 // failures of requests that have worked before
	failed    uint64 // other failures, where similar requests have worked
	stuck     uint64 // slow or abandoned requests that used to be fast
	status    int
}

func isPattern(name string) bool { return strings.Contains(name, "*") }

// directoryOf returns the pattern for a path and its siblings. It reveals the failure of pages that are each rarely requested.
func directoryOf(name string) string {
	slash := strings.LastIndexByte(strings.TrimSuffix(name, "/"), '/')
	if slash < 0 {
		return name + "*"
	}
	return name[:slash] + "/*"
}

// learn records a sample, and returns what it shows in the light of the earlier ones.
func (p *path) learn(x object.PathSample, now time.Time) evidence {
	e := evidence{recovered: x.Succeeded > 0, answered: x.Succeeded+x.Slow > 0, broken: x.Broken, status: x.Status}
	switch {
	case p.worked.IsZero():
	case isPattern(x.Path):
		e.failed = x.Failed - x.Broken
	default: // it may have worked at another node
		e.broken = x.Failed
	}
	isKnownAsSlow := p.streak.stuck > 0
	if p.fast > p.delays*fastPerDelay || isKnownAsSlow {
		e.stuck = x.Slow + x.Abandoned
	} else {
		e.recovered = e.answered
	}

	if x.Succeeded > 0 {
		p.fast += x.Succeeded
		p.wasFast = now
	}
	p.isDelayed = p.isDelayed || x.Slow+x.Abandoned > 0
	if p.isDelayed && x.Succeeded > 0 {
		p.isDelayed = false
		p.delays++
	}
	p.advance(now)
	p.current.Add(x)
	return e
}

// advance drops the counts from before the previous hour.
func (p *path) advance(now time.Time) {
	hour := now.Truncate(time.Hour)
	switch hour.Sub(p.hour) {
	case 0:
		return
	case time.Hour:
		p.prior = p.current
	default:
		p.prior = object.PathSample{}
	}
	p.hour, p.current = hour, object.PathSample{}
}

// observe continues or ends the streak.
func (p *path) observe(name string, e evidence, site counts, now time.Time) {
	if e.answered {
		p.worked = now
		p.streak.failed, p.streak.broken, p.streak.status = 0, 0, 0
		e.failed, e.broken = 0, 0
		p.problem = nil
	}
	if e.recovered {
		p.streak = streak{}
		return
	}
	if e.failed+e.broken+e.stuck == 0 {
		return
	}
	s := &p.streak
	if s.since.IsZero() {
		s.since, s.before = now, site
	}
	s.failed += e.failed
	s.broken += e.broken
	s.stuck += e.stuck
	if e.failed+e.broken > 0 {
		s.status = cmp.Or(s.status, e.status)
	}
	if now.Sub(s.since) >= badTime {
		p.open(name)
	}
}

// open makes the streak a problem if it has enough requests.
func (p *path) open(name string) {
	if s := p.streak; s.failed+s.broken+s.stuck >= badRequests {
		p.problem = &object.FailingPath{Path: name, Since: s.since.UTC(), Status: s.status, Critical: s.broken >= badRequests}
	}
}

// hasOvercome reports whether a response since a time has ended a problem.
func (p *path) hasOvercome(problem object.FailingPath, since time.Time) bool {
	if problem.Status == 0 {
		return !p.wasFast.Before(since)
	}
	return !p.worked.Before(since)
}

// resume continues a problem that another leader has found.
func (p *path) resume(problem object.FailingPath) {
	p.problem = &problem
	p.streak = streak{since: problem.Since, status: problem.Status}
	switch {
	case problem.Critical:
		p.streak.broken = badRequests
	case problem.Status != 0:
		p.streak.failed = badRequests
	default:
		p.streak.stuck = badRequests
	}
}

// sharesCause reports whether the path's problem seems to be part of the same outage as another: the path has neither
// failed before that began, nor worked since.
func (p *path) sharesCause(other *object.FailingPath) bool {
	if p.problem == nil || p.problem.Critical && !other.Critical {
		return false
	}
	return p.problem.Since.After(other.Since.Add(-badTime)) && p.worked.Before(other.Since.Add(badTime))
}
