package sitehealth

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// The responses to one request, as a node counts them.
var (
	good     = object.PathSample{Succeeded: 1}
	slow     = object.PathSample{Slow: 1}
	left     = object.PathSample{Abandoned: 1}
	failed   = object.PathSample{Failed: 1, Status: 500}
	broken   = object.PathSample{Failed: 1, Broken: 1, Status: 500}
	midnight = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
)

// visits are requests from one minute to another. They take turns among their responses, and %d in a path is their number.
type visits struct {
	path      string
	every     int // seconds
	from, to  int
	responses []object.PathSample
}

func visit(path string, every, from, to int, responses ...object.PathSample) visits {
	return visits{path, every, from, to, responses}
}

// replay returns the states of a site during 90 minutes, each with the minute in which it began. A new leader takes over in
// the minute of the election, unless that is 0.
func replay(traffic []visits, election int) (states []string, status object.IngressErrors) {
	site, leading, state := &Site{}, midnight, "healthy"
	for second := 0; second < 90*60; second += 5 {
		now := midnight.Add(time.Duration(second) * time.Second)
		if second == election*60 {
			site, leading = &Site{}, now
		}
		for _, v := range traffic {
			if second < v.from*60 || second >= v.to*60 || second%v.every != 0 {
				continue
			}
			number := second / v.every
			x := v.responses[number%len(v.responses)]
			x.Path = strings.ReplaceAll(v.path, "%d", fmt.Sprint(number))
			site.AddPath(x, now)
		}
		site.Trim(100)
		status = site.Errors(status, leading, now)
		next := "healthy"
		if status.IsCritical() {
			next = "critical"
		} else if !status.Since.IsZero() {
			next = "warning"
		}
		if next != state {
			states = append(states, fmt.Sprint(next, " ", second/60))
		}
		state = next
	}
	return states, status
}

// busy is enough traffic to hide one failing path from the rule for the share of errors.
var busy = visit("GET /", 5, 0, 90, object.PathSample{Succeeded: 100})

func TestPatternsOfTraffic(t *testing.T) {
	worked := func(path string) visits { return visit(path, 60, 0, 10, good) }
	probe := visit("GET /up", 30, 0, 90, good)
	for name, x := range map[string]struct {
		traffic []visits
		want    string
	}{
		"every page is slow":           {[]visits{worked("GET /"), probe, visit("GET /", 10, 10, 90, slow)}, "warning 11"},
		"the checkout fails":           {[]visits{busy, worked("GET /checkout"), visit("GET /checkout", 15, 10, 90, broken)}, "critical 11"},
		"a visitor every five minutes": {[]visits{worked("GET /"), probe, visit("GET /", 300, 10, 90, broken)}, "critical 20"},
		"the visitors pause":           {[]visits{worked("GET /"), probe, visit("GET /", 60, 10, 25, broken)}, "critical 12"},
		"a crawler finds a bad link":   {[]visits{worked("GET /"), visit("GET /old", 90, 12, 30, failed)}, "warning 18, healthy 43"},
		"only long polls":              {[]visits{visit("GET /poll", 10, 0, 90, left, left, slow, left, slow)}, ""},

		"a form fails, but not its page": {[]visits{busy, visit("GET /pay", 30, 0, 90, good), worked("POST /pay"), visit("POST /pay", 30, 10, 20, broken), visit("POST /pay", 30, 40, 90, good)}, "critical 11, healthy 40"},
		"each order has its own path":    {[]visits{busy, worked("POST /orders/*/pay"), visit("POST /orders/*/pay", 60, 10, 90, failed)}, "warning 12"},
		"each article is read once":      {[]visits{busy, visit("GET /blog/%d", 60, 10, 20, broken), visit("GET /blog/%d", 60, 20, 90, good)}, "critical 12, healthy 20"},
		"one request in ten fails":       {[]visits{visit("GET /", 5, 10, 20, object.PathSample{Succeeded: 9, Failed: 1, Broken: 1}), visit("GET /", 5, 20, 90, good)}, "critical 10, healthy 20"},
		"short bursts":                   {[]visits{visit("GET /", 5, 0, 90, append(slices.Repeat([]object.PathSample{good}, 100), broken, broken, broken, broken)...)}, ""},
		"polls that sometimes have news": {[]visits{visit("GET /poll", 30, 0, 90, slow, good, slow, left, slow, slow, left)}, ""},
		"a rare page after an outage":    {[]visits{visit("GET /", 10, 10, 20, broken), visit("GET /terms", 60, 13, 18, broken), visit("GET /", 10, 20, 90, good)}, "critical 10, healthy 20"},
		"a fault outlasts an outage":     {[]visits{visit("GET /pay", 60, 2, 6, broken), worked("GET /"), visit("GET /", 10, 10, 20, broken), visit("GET /", 10, 20, 90, good)}, "critical 4"},
		"another page works again":       {[]visits{visit("GET /pay", 60, 10, 14, broken), visit("GET /", 10, 20, 90, good)}, "critical 12"},
		"an export was always slow":      {[]visits{busy, visit("GET /export", 60, 0, 50, slow), visit("GET /export", 60, 50, 90, broken)}, "critical 52"},
		"that export is repaired":        {[]visits{visit("GET /export", 60, 10, 20, broken), visit("GET /export", 60, 20, 90, slow)}, "critical 12, healthy 20"},
		"a scanner fills the table":      {[]visits{busy, worked("GET /pay"), visit("GET /%d", 5, 0, 90, good), visit("GET /pay", 60, 70, 90, slow)}, "warning 72"},
		"an API hangs":                   {[]visits{worked("GET /api"), visit("GET /api", 5, 10, 90, left)}, "warning 10"},
	} {
		states, _ := replay(x.traffic, 0)
		if got := strings.Join(states, ", "); got != x.want {
			t.Errorf("%s: %s, want %s", name, cmp.Or(got, "healthy"), cmp.Or(x.want, "healthy"))
		}
	}
}

func TestProblemOutlastsItsLeader(t *testing.T) {
	for _, election := range []int{30, 60} {
		states, _ := replay([]visits{busy, visit("GET /pay", 60, 10, 20, broken), visit("GET /pay", 60, 60, 61, good)}, election)
		if !slices.Equal(states, []string{"critical 12", "healthy 60"}) {
			t.Errorf("with an election in minute %d: %q", election, states)
		}
	}
}

// The new leader has never seen the page fast, and gets a slow response before it reads the status.
func TestSlownessOutlastsItsLeader(t *testing.T) {
	states, _ := replay([]visits{visit("GET /search", 10, 0, 10, good), visit("GET /search", 10, 10, 60, slow), visit("GET /search", 10, 60, 90, good)}, 30)
	if !slices.Equal(states, []string{"warning 11", "healthy 60"}) {
		t.Errorf("%q", states)
	}
}

func TestCountsFollowTheProblem(t *testing.T) {
	_, status := replay([]visits{busy, visit("GET /pay", 60, 10, 40, broken)}, 60)
	want := []object.FailingPath{{Path: "GET /pay", Since: midnight.Add(10 * time.Minute), Status: 500, Critical: true}}
	if status.Failed != 30 || !slices.Equal(status.Detail.Paths, want) {
		t.Errorf("%+v with %+v", status, status.Detail)
	}
}

// Every node receives each write of a status.
func TestUnchangedProblemIsNotWrittenAgain(t *testing.T) {
	site, now := &Site{}, midnight.Add(123456789)
	for range 3 {
		now = now.Add(time.Minute)
		site.AddPath(object.PathSample{Path: "GET /", Failed: 1, Broken: 1, Status: 500}, now)
	}
	var stored object.IngressErrors
	data, err := object.Encode(site.Errors(stored, midnight, now))
	if err = cmp.Or(err, object.Decode(data, &stored)); err != nil || len(stored.Paths()) != 1 {
		t.Fatalf("%+v, %v", stored, err)
	}
	if next := site.Errors(stored, midnight, now.Add(time.Hour)); next != stored {
		t.Errorf("%+v replaces %+v", next.Detail, stored.Detail)
	}
}

func TestPersonResolvesAProblem(t *testing.T) {
	_, status := replay([]visits{visit("GET /pay", 10, 80, 90, broken)}, 0)
	site, now := &Site{}, midnight.Add(2*time.Hour)
	if !site.Errors(status, now, now).IsCritical() {
		t.Fatal("the problem has ended by itself")
	}
	site.Resolve()
	if got := site.Errors(status, now, now); !got.Since.IsZero() {
		t.Errorf("it remains: %+v", got)
	}
}
