package clusters

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// drillSite is a lab that runs testdata/whoami, with a timeline of what has happened to it.
type drillSite struct {
	*lab.Lab
	t *testing.T

	fault      time.Time // the origin of the timeline
	events     []lab.Event
	recordings map[string]*lab.Recording // by what they request
}

// installing limits how many drills install their labs at once. The rest of a drill mostly waits, so it runs beside other tests.
var installing = make(chan struct{}, cap(busy))

// startDrillSite returns when the balancer uses all machines. The timeline is printed at the end of the test.
func startDrillSite(t *testing.T, o lab.Options, applyFlags string) *drillSite {
	installing <- struct{}{}
	defer func() { <-installing }()
	e2e.DependOn(t, "testdata/whoami")
	s := &drillSite{t: t, fault: time.Now(), recordings: map[string]*lab.Recording{}}
	s.note("the installation begins")
	s.Lab = lab.New(t, o)
	s.Install(berthOf(t, e2e.Root))
	t.Cleanup(s.report)
	for _, m := range s.Machines {
		m.Upload("testdata/whoami/main.hcl", "site/main.hcl")
		m.PreferCPU()
	}
	source := realCluster{t: t, tree: e2e.Root}
	n1 := s.Machines[0]
	n1.Upload(source.build("", "./cmd/internal/e2e/clusters/testdata/whoami"), "whoami")
	n1.Run("berth image pack whoami --tag lab.test/whoami:1 --out whoami.tar")
	n1.Run("berth image import whoami.tar")
	n1.Run("berth -C site apply --auto-approve " + applyFlags)
	s.BalanceByHealth()
	s.AwaitBalanced()
	s.note("the site is installed")
	return s
}

func (s *drillSite) serviceURL(name string) string {
	return "http://" + s.Machines[0].Run("berth get service/"+name+" --jq '.items[0].spec.address' | grep '^[0-9]'")
}

// note adds an event to the timeline, and returns its time.
func (s *drillSite) note(text string) time.Time {
	now := time.Now()
	s.events = append(s.events, lab.Event{Time: now, Text: text})
	return now
}

// offset formats a time relative to the fault.
func (s *drillSite) offset(at time.Time) string {
	return fmt.Sprintf("%+.1fs", at.Sub(s.fault).Seconds())
}

// report prints the timeline, and after a failure also the cluster's own account.
func (s *drillSite) report() {
	events := slices.Clone(s.events)
	installed := events[min(1, len(events)-1)].Time
	for _, change := range s.BalancerChanges() {
		if change.Time.After(installed) {
			events = append(events, change)
		}
	}
	for name, recording := range s.recordings {
		for _, series := range seriesOfFailures(recording.Stop()) {
			first, last := series[0], series[len(series)-1]
			text := fmt.Sprintf("%s: %d requests fail until %s: %v", name, len(series), s.offset(last.Start), first.Err)
			events = append(events, lab.Event{Time: first.Start, Text: text})
		}
	}
	slices.SortFunc(events, func(a, b lab.Event) int { return a.Time.Compare(b.Time) })
	var timeline strings.Builder
	for _, e := range events {
		fmt.Fprintf(&timeline, "\n%s %8s  %s", e.Time.UTC().Format("15:04:05.000"), s.offset(e.Time), e.Text)
	}
	s.t.Logf("Timeline, with requests at their start:%s", &timeline)
	if !s.t.Failed() {
		return
	}
	for _, m := range s.Machines {
		state, err := m.Try("timeout 30 sh -ec 'date; berth master list; berth get nodes; berth get pods -o wide; berth events -A'")
		if err == nil {
			s.t.Log(state)
			return
		}
		s.t.Log(err)
	}
}

// uniqueParts matches source ports and request IDs in errors.
var uniqueParts = regexp.MustCompile(`:\d+->|\(request \w*`)

// seriesOfFailures groups the requests that have failed with the same error and in close succession.
func seriesOfFailures(results lab.Results) []lab.Results {
	const gap = 2 * time.Second
	var all []lab.Results
	latest := map[string]int{} // the index of an error's latest series
	for _, r := range results.Failed() {
		message := uniqueParts.ReplaceAllString(r.Err.Error(), "")
		i, known := latest[message]
		if !known || len(all[i].Since(r.Start.Add(-gap))) == 0 {
			i = len(all)
			latest[message] = i
			all = append(all, nil)
		}
		all[i] = append(all[i], r)
	}
	return all
}

// distinctAnswers returns the sorted bodies of the successful requests. The site has one for each process.
func distinctAnswers(results lab.Results) []string {
	var bodies []string
	for _, r := range results {
		if r.Err == nil {
			bodies = append(bodies, r.Body)
		}
	}
	slices.Sort(bodies)
	return slices.Compact(bodies)
}
