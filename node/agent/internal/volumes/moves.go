package volumes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/respond"
	"github.com/berthdev/berth/node/agent/internal/wait"
)

const (
	moveProtocol = "berth-move"
	// handshakeTime limits the wait for the source to accept a connection.
	handshakeTime = 5 * time.Second
	// shortRound is the duration of a round of copying after which the pods can be stopped. They are also
	// stopped after mostRounds, and when rounds do not become shorter.
	shortRound = 2 * time.Second
	mostRounds = 5
	// refreshPeriod is the least time between rounds while a move waits for its pause.
	refreshPeriod = 10 * time.Second
	// movePatience is how long a round that fails is repeated, for example while the source restarts.
	movePatience = 30 * time.Second
	// leastAttempts applies to rounds that take longer than movePatience to fail.
	leastAttempts = 3
)

// moves does the node's part in the moves of volumes: it copies those whose target it is, and lets
// their targets read those that it has.
type moves struct {
	cfg Config

	mu    sync.Mutex
	steps map[object.Ref]*moveStep
	work  sync.WaitGroup
}

// moveStep is the current object.VolumeMove.Step of a volume.
type moveStep struct {
	volume *object.PersistentVolume // guarded by moves.mu
	ctx    context.Context          // ends with the step
	cancel context.CancelFunc
}

// set follows the move of a volume, until ctx ends at the latest.
func (m *moves) set(ctx context.Context, x *object.PersistentVolume) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := x.Spec.Move.Step()
	if s := m.steps[x.Ref()]; s != nil && s.volume.Spec.Move.Step() == id {
		s.volume = x
		return
	} else if s != nil {
		s.cancel()
		delete(m.steps, x.Ref())
	}
	if id == "" {
		return
	}
	s := &moveStep{volume: x}
	s.ctx, s.cancel = context.WithCancel(ctx)
	m.steps[x.Ref()] = s
	if x.Spec.Move.To.Node == m.cfg.Node {
		m.work.Go(func() { m.receive(s) })
	}
}

// retain ends the work on the volumes for which keep returns false.
func (m *moves) retain(keep func(object.Ref) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for ref, s := range m.steps {
		if !keep(ref) {
			s.cancel()
			delete(m.steps, ref)
		}
	}
}

func (m *moves) volumeOf(s *moveStep) *object.PersistentVolume {
	m.mu.Lock()
	defer m.mu.Unlock()
	return s.volume
}

// report queues the status of a copy, unless its step has ended.
func (m *moves) report(s *moveStep, data object.VolumeData) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if x := s.volume; s.ctx.Err() == nil {
		m.cfg.Reporter.PutVolume(object.VolumeReport{Ref: x.Ref(), ID: x.Spec.Move.To.Source.ID, Copy: true, Data: data})
	}
}

// receive does the work of a step and reports its result. It keeps a first copy up to date until the step ends,
// because the pause may have to wait for a long time.
func (m *moves) receive(s *moveStep) {
	x, began := m.volumeOf(s), time.Now()
	move, log := x.Spec.Move, m.cfg.Log.With("volume", x.Ref().String())
	log.Info("copying a volume", "from", move.From.Node, "phase", move.Phase)
	took, err := m.catchUp(s)
	done := object.VolumeData{Done: move.Step(), Took: object.Duration(time.Since(began).Round(time.Millisecond))}
	if err == nil {
		m.report(s, done)
	}
	for err == nil && move.Phase != object.MoveFinishing && wait.Sleep(s.ctx, max(refreshPeriod, 4*took)) {
		took, err = m.round(s, func(object.Transfer) {})
	}
	if err != nil && s.ctx.Err() == nil {
		log.Warn("cannot copy a volume", "error", err)
		done.Trouble = fmt.Sprintf("node %s cannot copy it: %v", m.cfg.Node, err)
		m.report(s, done)
	}
}

// catchUp copies until the next round would be short, and returns how long the last one took.
func (m *moves) catchUp(s *moveStep) (took time.Duration, err error) {
	move := m.volumeOf(s).Spec.Move
	if m.cfg.Moves == nil {
		return 0, errors.New("it does not support moves")
	}
	if move.Phase == object.MoveFinishing {
		return m.round(s, m.progress(s))
	}
	for _, image := range move.Images { // only masters that create no image pulls set them
		if err := m.cfg.PullImage(s.ctx, image); err != nil {
			return 0, fmt.Errorf("the pods could not start there: %w", err)
		}
	}
	for i := range mostRounds {
		before := took
		if took, err = m.round(s, m.progress(s)); err != nil || took < shortRound || i > 0 && took > before/2 {
			break
		}
	}
	return took, err
}

// progress returns a function that reports the progress of a step from time to time.
func (m *moves) progress(s *moveStep) func(object.Transfer) {
	var mu sync.Mutex
	reported := time.Now()
	return func(p object.Transfer) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(reported) >= progressPeriod {
			reported = time.Now()
			m.report(s, object.VolumeData{Progress: &p})
		}
	}
}

// round brings the copy up to date once, and returns how long the attempt took that succeeded.
func (m *moves) round(s *moveStep, progress func(object.Transfer)) (time.Duration, error) {
	retry := wait.Doubling(20*time.Millisecond, 2*time.Second) // at first, the source may not know the step yet
	var failed time.Time
	for attempt := 1; ; attempt++ {
		x, began := m.volumeOf(s), time.Now()
		err := m.cfg.Moves.Receive(s.ctx, x, func(ctx context.Context) (io.ReadWriteCloser, error) { return m.connect(ctx, x) }, progress)
		if attempt == 1 {
			failed = time.Now()
		}
		final := err == nil || object.IsCode(err, object.CodeInvalid)
		exhausted := attempt >= leastAttempts && time.Since(failed) >= movePatience
		if final || exhausted || !wait.Sleep(s.ctx, retry.NextBackOff()) {
			return time.Since(began), err
		}
		m.cfg.Log.Debug("a round of copying has failed", "volume", x.Ref().String(), "error", err)
	}
}

// connect returns a connection to the source of a move.
func (m *moves) connect(ctx context.Context, x *object.PersistentVolume) (io.ReadWriteCloser, error) {
	move := x.Spec.Move
	u := url.URL{Scheme: "https", Host: move.Address, Path: "/v1/moves/" + x.Namespace + "/" + x.Name, RawQuery: url.Values{"step": {move.Step()}}.Encode()}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("Connection", "Upgrade")
	r.Header.Set("Upgrade", moveProtocol)
	config := m.cfg.NodeTLS(move.From.Node)
	config.NextProtos = []string{"http/1.1"}
	raw, err := m.cfg.DialNode(ctx, move.From.Node, move.Address)
	if err != nil {
		return nil, fmt.Errorf("node %s does not answer: %w", move.From.Node, err)
	}
	below := newReadAhead(raw)
	transport := &http.Transport{
		DialContext:     func(context.Context, string, string) (net.Conn, error) { return below, nil },
		TLSClientConfig: config, TLSHandshakeTimeout: handshakeTime, ResponseHeaderTimeout: handshakeTime,
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		_ = raw.Close() // it may be closed already
		return nil, fmt.Errorf("node %s does not answer at %s: %w", move.From.Node, move.Address, err)
	}
	if conn, ok := response.Body.(io.ReadWriteCloser); ok && response.StatusCode == http.StatusSwitchingProtocols {
		return bulkReader{conn, below}, nil
	}
	defer raw.Close()
	defer response.Body.Close()
	var body struct{ Error object.Error }
	_ = json.NewDecoder(io.LimitReader(response.Body, 4096)).Decode(&body) // the status says enough
	return nil, fmt.Errorf("node %s answers %s: %s", move.From.Node, response.Status, body.Error.Message)
}

// serve lets the target of a move read the volume, until the step of the move ends.
func (m *moves) serve(w http.ResponseWriter, r *http.Request) {
	ref := object.Ref{Kind: object.KindVolume, Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}
	m.mu.Lock()
	s := m.steps[ref]
	m.mu.Unlock()
	var x *object.PersistentVolume
	if s != nil {
		x = m.volumeOf(s)
	}
	isSource := x != nil && m.cfg.Moves != nil && x.Spec.Node == m.cfg.Node
	if !isSource || x.Spec.Move.Step() != r.URL.Query().Get("step") || !isFromNode(r, x.Spec.Move.To.Node) {
		respond.Error(w, object.Errorf(object.CodeForbidden, ref, "only the target of a volume's move may read the volume, and this node knows no such move"))
		return
	}
	conn, _, err := http.NewResponseController(w).Hijack() // the target sends nothing before it has the response
	if err != nil {
		respond.Error(w, object.Errorf(object.CodeInternal, ref, "the connection cannot be upgraded: %w", err))
		return
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Time{}) // no time limit for the stream
	if _, err = fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", moveProtocol); err == nil {
		err = m.cfg.Moves.Send(s.ctx, x, conn)
	}
	if err != nil && s.ctx.Err() == nil {
		m.cfg.Log.Warn("cannot send a volume", "volume", ref.String(), "to", x.Spec.Move.To.Node, "error", err)
	}
}

// isFromNode reports whether a request has the certificate of a node. TLS has verified it.
func isFromNode(r *http.Request, node string) bool {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return false
	}
	subject := r.TLS.PeerCertificates[0].Subject
	return subject.CommonName == node && slices.Equal(subject.Organization, []string{string(object.RoleNode)})
}
