package clusters

import (
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const pagerURL = "http://" + lab.InternetAddress + ":8090"

// pager receives notifications in the formats json and slack, outside of a lab's cluster.
type pager struct {
	t *testing.T

	mu        sync.Mutex
	refusals  int // the next messages get a 500
	messages  []pagerMessage
	heartbeat time.Time
}

type pagerMessage struct {
	Text   string
	Opened []struct{ Title string }
	Blocks []struct{ Text struct{ Text string } } // Slack shows these instead of Text

	at   time.Time
	body string
}

func startPager(t *testing.T, l *lab.Lab) *pager {
	p := &pager{t: t}
	l.Serve(8090, nil, p)
	return p
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // an incomplete one is not JSON
	m := pagerMessage{at: time.Now(), body: string(body)}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case r.URL.Path == "/heartbeat":
		p.heartbeat = m.at
	case p.refusals > 0:
		p.refusals--
		w.WriteHeader(http.StatusInternalServerError)
	case json.Unmarshal(body, &m) == nil:
		if len(m.Blocks) > 0 {
			m.Text = m.Blocks[0].Text.Text
		}
		p.messages = append(p.messages, m)
		p.t.Log(m.Text)
	}
}

func (p *pager) refuse(messages int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusals = messages
}

func (p *pager) lastHeartbeat() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.heartbeat
}

func (p *pager) since(t time.Time) []pagerMessage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.messages), func(m pagerMessage) bool { return m.at.Before(t) })
}

// opened returns the titles of all problems that were reported.
func (p *pager) opened() (titles []string) {
	for _, m := range p.since(time.Time{}) {
		for _, problem := range m.Opened {
			titles = append(titles, problem.Title)
		}
	}
	return titles
}

// await returns the first message since a time that matches a pattern.
func (p *pager) await(since time.Time, pattern string) (found pagerMessage) {
	p.t.Helper()
	wanted := regexp.MustCompile(pattern)
	withinMinutes(p.t, "a message matches "+pattern, func() bool {
		return slices.ContainsFunc(p.since(since), func(m pagerMessage) bool {
			found = m
			return wanted.MatchString(m.Text)
		})
	})
	return found
}

// withinMinutes waits for a condition that depends on the delays of notifications and alerts.
func withinMinutes(t *testing.T, what string, holds func() bool) {
	t.Helper()
	again, late := time.Tick(time.Second), time.After(6*time.Minute)
	for !holds() {
		select {
		case <-again:
		case <-late:
			t.Fatalf("waited too long until %s", what)
		}
	}
}
