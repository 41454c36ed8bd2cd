package notify

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

const (
	heartbeatPeriod = time.Minute
	// The pause after a failed message doubles from firstRetry to lastRetry.
	firstRetry, lastRetry = 5 * time.Second, time.Minute
)

// channel schedules the requests of one notification. Its methods may be called concurrently.
type channel struct {
	created uint64 // of the notification

	mu      sync.Mutex
	tracker *tracker
	url     string // that the last round has read
	sending bool
	sent    time.Time
	retryAt time.Time
	pause   time.Duration
	beatAt  time.Time

	invalid                   string // what is wrong with the secret
	failure, heartbeatFailure string
}

func newChannel(o *object.Notification) *channel {
	return &channel{created: o.Created, tracker: newTracker(o.Status), sent: o.Status.Sent, heartbeatFailure: o.Status.HeartbeatFailure}
}

func (c *channel) observe(r receiver, problems []problem.Problem, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.url != c.url {
		c.url, c.retryAt = r.url, time.Time{}
	}
	c.invalid = textOf(r.urlError)
	c.tracker.observe(problems, now)
}

// takeMessage returns the message that is due. The caller sends it, and then calls endMessage.
func (c *channel) takeMessage(now time.Time) (m message, due bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sending || now.Before(c.retryAt) {
		return m, false
	}
	m = c.tracker.next(now)
	c.sending = len(m.Opened)+len(m.Resolved)+len(m.StillOpen) > 0
	if !c.sending {
		c.failure = ""
	}
	return m, c.sending
}

func (c *channel) endMessage(m message, err error, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sending, c.failure = false, textOf(err)
	if err == nil {
		c.tracker.delivered(m, now)
		c.sent, c.pause = now.UTC(), 0
		return
	}
	c.pause = min(max(2*c.pause, firstRetry), lastRetry)
	refused, _ := errors.AsType[refusal](err)
	c.retryAt = now.Add(max(c.pause, refused.retryAfter))
}

// takeHeartbeat reports whether a heartbeat is due before the next round.
func (c *channel) takeHeartbeat(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now.Sub(c.beatAt) <= heartbeatPeriod-period {
		return false
	}
	c.beatAt = now
	return true
}

func (c *channel) endHeartbeat(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.heartbeatFailure = textOf(err)
}

func (c *channel) status() object.NotificationStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	return object.NotificationStatus{Open: c.tracker.reported(), Sent: c.sent, Failure: cmp.Or(c.invalid, c.failure), HeartbeatFailure: c.heartbeatFailure}
}

func textOf(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
