// Package sitehealth decides from the responses of an ingress whether its site has a problem. It combines two rules: a
// path that has worked now only fails or is slow, or a large share of all requests fails. It reads no clock.
package sitehealth

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

const (
	// mostListed limits the paths in a status, which every node receives.
	mostListed = 10
	// recountTime is how often a status is written only for its counts.
	recountTime = time.Minute
)

type counts struct{ requests, bad uint64 }

// share applies the rule for the share of errors to some of a site's responses.
type share struct {
	monitor.Responses
	found object.IngressErrors
}

// Site has the recent responses of an ingress. The zero value has none.
type Site struct {
	paths         map[string]*path
	all, critical share

	total, before counts    // now, and when the problem began
	leading       time.Time // when this master became the leader
	counted       time.Time // when the status last got new counts
}

// Add counts the requests at a node that reports no paths. All its errors are critical.
func (s *Site) Add(x object.Sample, now time.Time) { s.count(x, x, x.Failed(), now) }

func (s *Site) count(all, critical object.Sample, bad uint64, now time.Time) {
	s.all.Add(all, now)
	s.critical.Add(critical, now)
	s.total.requests += all.Requests
	s.total.bad += bad
}

// AddPath counts the requests for one path.
func (s *Site) AddPath(x object.PathSample, now time.Time) {
	e := evidence{broken: x.Broken}
	if x.Path != "" {
		e = s.follow(x, now)
	}
	all := object.Sample{Requests: x.Requests(), Errors: x.Failed, Abandoned: min(x.Abandoned, e.stuck)}
	s.count(all, object.Sample{Requests: x.Requests(), Errors: e.broken}, x.Failed+e.stuck, now)
}

// follow applies a sample to its path and its directory.
func (s *Site) follow(x object.PathSample, now time.Time) evidence {
	p := s.path(x.Path, x.Requests(), now)
	problem, e := p.problem, p.learn(x, now)
	p.observe(x.Path, e, s.total, now)
	isUsuallySlow := e.recovered && x.Succeeded == 0 // which says nothing about its siblings
	if !isPattern(x.Path) && !isUsuallySlow {
		directory := directoryOf(x.Path)
		s.path(directory, x.Requests(), now).observe(directory, e, s.total, now)
	}
	if problem != nil && p.problem == nil {
		s.endOutage(problem)
	}
	return e
}

// endOutage closes the problems that came with one that has ended, because a rare page may get no request for days.
// They keep their streaks, so a single failure opens them again.
func (s *Site) endOutage(ended *object.FailingPath) {
	for name, p := range s.paths {
		isItsCause := directoryOf(name) == ended.Path
		if p.sharesCause(ended) && !isItsCause {
			p.problem = nil
		}
	}
}

func (s *Site) path(name string, requests uint64, now time.Time) *path {
	if s.paths == nil {
		s.paths = map[string]*path{}
	}
	p := s.paths[name]
	if p == nil {
		p = &path{}
		s.paths[name] = p
	}
	p.requests += requests
	p.seen = now
	return p
}

// Errors returns the next status of the ingress. This master has received the nodes' reports since leading.
func (s *Site) Errors(current object.IngressErrors, leading, now time.Time) object.IngressErrors {
	if !s.leading.Equal(leading) {
		s.takeOver(current, leading)
	}
	s.applyShares(now)
	problems := s.problems()
	byShare := cmp.Or(s.all.found, s.critical.found)
	next := object.IngressErrors{Since: current.Since}
	switch {
	case len(problems) == 0 && byShare.Since.IsZero():
		return object.IngressErrors{}
	case !current.Since.IsZero():
	case len(problems) > 0:
		next.Since, s.before = problems[0].Since, s.paths[problems[0].Path].streak.before
	default:
		next.Since, s.before = byShare.Since, s.totalWithout(byShare)
	}
	isCritical := !s.critical.found.Since.IsZero() || len(problems) > 0 && problems[0].Critical
	if len(problems) > 0 || !isCritical { // neither occurs before all masters know the field
		next.Detail = &object.ErrorDetail{Warning: !isCritical, Paths: problems}
	}
	next.Requests, next.Failed = s.total.requests-s.before.requests, s.total.bad-s.before.bad

	needsRecount := next.Failed != current.Failed && now.Sub(s.counted) >= recountTime
	if isSameProblem(next, current) && !needsRecount {
		return current
	}
	s.counted = now
	return next
}

// isSameProblem ignores the counts, and the time zones in which a stored status was decoded.
func isSameProblem(a, b object.IngressErrors) bool {
	isSamePath := func(p, q object.FailingPath) bool {
		p.Since, q.Since = p.Since.UTC(), q.Since.UTC()
		return p == q
	}
	return a.Since.Equal(b.Since) && a.IsCritical() == b.IsCritical() && slices.EqualFunc(a.Paths(), b.Paths(), isSamePath)
}

// totalWithout returns the total before the requests of a status. It may wrap around, which the later subtraction undoes.
func (s *Site) totalWithout(e object.IngressErrors) counts {
	return counts{s.total.requests - e.Requests, s.total.bad - e.Failed}
}

// applyShares evaluates the share of errors. That rule forgets a site without visitors, so it passes a new outage on to
// the failing paths, which wait for a success.
func (s *Site) applyShares(now time.Time) {
	wasCritical := !s.critical.found.Since.IsZero()
	s.all.found = s.all.Errors(s.all.found, s.leading, now)
	s.critical.found = s.critical.Errors(s.critical.found, s.leading, now)
	if wasCritical || s.critical.found.Since.IsZero() {
		return
	}
	for name, p := range s.paths {
		if p.streak.broken >= badRequests && p.seen.After(s.critical.found.Since) {
			p.open(name)
		}
	}
}

// takeOver continues from the status that the previous leader has left.
func (s *Site) takeOver(current object.IngressErrors, leading time.Time) {
	s.leading, s.before = leading, s.totalWithout(current)
	s.all.found, s.critical.found = object.IngressErrors{}, object.IngressErrors{}
	for _, p := range s.paths {
		if p.streak.since.Before(leading) {
			p.streak, p.problem = streak{}, nil
		}
	}
	for _, problem := range current.Paths() {
		if p := s.path(problem.Path, 0, leading); !p.hasOvercome(problem, leading) {
			p.resume(problem)
			p.streak.before = s.before
		}
	}
	hasCriticalPath := len(current.Paths()) > 0 && current.Paths()[0].Critical
	if current.IsCritical() && !hasCriticalPath {
		s.critical.found = current
	} else if len(current.Paths()) == 0 {
		s.all.found = current
	}
}

// problems returns the critical problems first, and the oldest of each severity first.
func (s *Site) problems() (list []object.FailingPath) {
	explained := map[string]bool{}
	for name, p := range s.paths {
		if p.problem != nil && !isPattern(name) {
			directory := s.paths[directoryOf(name)]
			isWorse := directory != nil && directory.streak.broken >= badRequests && !p.problem.Critical
			explained[directoryOf(name)] = explained[directoryOf(name)] || !isWorse
		}
	}
	for name, p := range s.paths {
		if p.problem != nil && !explained[name] {
			list = append(list, *p.problem)
		}
	}
	slices.SortFunc(list, func(a, b object.FailingPath) int {
		return cmp.Or(trueFirst(a.Critical, b.Critical), a.Since.Compare(b.Since), strings.Compare(a.Path, b.Path))
	})
	return list[:min(len(list), mostListed)]
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// Resolve ends the site's problem, and accepts the present speed of its slow paths.
func (s *Site) Resolve() {
	s.all, s.critical = share{}, share{}
	for _, p := range s.paths {
		if p.streak.stuck > 0 {
			p.fast = 0
		}
		p.streak, p.problem = streak{}, nil
	}
}

// Trim forgets paths beyond a limit. Scanners request each path once, so they displace no others.
func (s *Site) Trim(most int) {
	if len(s.paths) <= most {
		return
	}
	names := slices.SortedFunc(maps.Keys(s.paths), func(a, b string) int {
		p, q := s.paths[a], s.paths[b]
		return cmp.Or(trueFirst(p.problem != nil, q.problem != nil), trueFirst(p.requests > 1, q.requests > 1), q.seen.Compare(p.seen), strings.Compare(a, b))
	})
	for _, name := range names[most*3/4:] { // the room lets new paths get a second request
		delete(s.paths, name)
	}
}

// Paths returns the counts of this hour and the previous one.
func (s *Site) Paths(now time.Time) object.PathStatistics {
	out := object.PathStatistics{Since: now.Truncate(time.Hour).Add(-time.Hour), Paths: []object.PathSample{}}
	if s.leading.After(out.Since) {
		out.Since = s.leading.UTC()
	}
	for _, name := range slices.Sorted(maps.Keys(s.paths)) {
		p, sum := s.paths[name], object.PathSample{Path: name}
		p.advance(now)
		sum.Add(p.prior)
		sum.Add(p.current)
		if sum.Requests() > 0 {
			out.Paths = append(out.Paths, sum)
		}
	}
	return out
}
