package noded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/node/ingress"
)

const (
	// standInStart limits how long a stopping agent waits for its stand-in.
	standInStart = 30 * time.Second
	// standInTime is how long a stand-in waits for the next agent. Its view gets no updates.
	standInTime = time.Minute
)

// standInState is what an agent passes to its stand-in. Both are the same program, so the encoding may change.
type standInState struct {
	Config     entranceConfig
	Agent      int // the process ID
	View       *object.NetworkView
	Namespaces map[netip.Addr]string // of the node's pods
	Unhealthy  bool                  // the ingress has failed its last health check
}

// agentOffer and standInOffer return where those processes offer their sockets.
func (c *entranceConfig) agentOffer() string   { return filepath.Join(c.State, "handover", "agent") }
func (c *entranceConfig) standInOffer() string { return filepath.Join(c.State, "handover", "stand-in") }

// leave is called when the agent has stopped. If its pods keep running, a stand-in serves them until the next
// agent has started. Otherwise no stand-in remains, not even that of an earlier agent.
func (e *entrance) leave(podsRun bool) {
	if !podsRun {
		e.sockets.Release()
		return
	}
	e.mu.Lock()
	serving, view := e.serving, e.views["ingress"]
	e.mu.Unlock()
	if !serving {
		return // the stand-in of the earlier agent goes on
	}
	if err := e.startStandIn(view); err != nil {
		e.log.Error("cannot start a stand-in, so the ingress and DNS pause until the next agent runs", "error", err)
		return
	}
	e.handedOver.Store(true)
}

// startStandIn returns when a new process serves a view at the entrance's sockets.
func (e *entrance) startStandIn(v *object.NetworkView) error {
	state, err := object.Encode(standInState{Config: e.cfg, Agent: os.Getpid(), View: v, Namespaces: e.clients.Namespaces(), Unhealthy: e.unhealthy.Load()})
	if err != nil {
		return err
	}
	offer, err := e.sockets.Offer(e.cfg.agentOffer())
	if err != nil {
		return err
	}
	defer offer.Close()
	// This path leads to the running program even after an upgrade has replaced its file.
	cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{os.Args[0], "stand-in"}, Stdin: bytes.NewReader(state), Stderr: os.Stderr, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := cmd.Start(); err != nil {
		return err
	}
	alive, ended := context.WithCancelCause(context.Background())
	go func() { ended(cmd.Wait()) }()
	ctx, cancel := context.WithTimeout(alive, standInStart)
	defer cancel()
	if err := offer.Wait(ctx, func() error { return nil }); err != nil {
		_ = cmd.Process.Kill() // it may have ended
		return err
	}
	return nil
}

// StandIn serves the ingress and DNS of a node between two agents. It reads its state from the agent that stops.
func StandIn(ctx context.Context, input io.Reader, log io.Writer) error {
	signal.Ignore(syscall.SIGPIPE) // the reader of the log may end with the agent
	var state standInState
	b, err := io.ReadAll(input)
	if err != nil || object.Decode(b, &state) != nil || state.View == nil {
		return &object.Error{Code: object.CodeInvalid, Message: "the input is not the state of a node", Hint: "Only an agent runs this command, when it stops."}
	}
	_ = os.WriteFile("/proc/self/comm", []byte("berth-stand-in"), 0) // otherwise ps and systemd call it "exe"
	queue := daemon.NewLogQueue(log, state.Config.LogFormat)
	defer queue.Flush()
	e := &entrance{cfg: state.Config, log: daemon.NewLogger(queue, state.Config.LogFormat, state.Config.LogLevel).With("stand_in", os.Getpid())}
	e.unhealthy.Store(state.Unhealthy)
	for address, namespace := range state.Namespaces {
		e.clients.Add(address.String(), namespace, address)
	}
	defer e.sockets.Close()
	if err := e.sockets.Take(e.cfg.agentOffer()); err != nil {
		return fmt.Errorf("cannot take over the agent's sockets: %w", err)
	}
	offer, err := e.sockets.Offer(e.cfg.standInOffer())
	if err != nil {
		return err
	}
	defer offer.Close()
	// Two processes cannot rotate one access log.
	if err := e.open("stand-in.log", ingress.Config{NoOrders: true, Listening: func([]ingress.Socket) {}}); err != nil {
		return err
	}
	defer e.close()
	for _, t := range e.tools() {
		if err := t.Apply(ctx, state.View); err != nil {
			return err
		}
	}
	e.log.Info("serving the ingress and DNS until the next agent runs")
	deadline := time.Now().Add(standInTime)
	if err := offer.Wait(ctx, func() error { return state.needed(deadline) }); err != nil {
		e.log.Warn("the ingress and DNS stop", "reason", err)
	}
	return nil
}

// needed returns an error if a stand-in that no agent has contacted should end.
func (s *standInState) needed(deadline time.Time) error {
	if time.Now().After(deadline) {
		return fmt.Errorf("no agent has started within %s", object.Duration(standInTime))
	}
	if _, err := os.Stat(s.Config.standInOffer()); err != nil {
		return errors.New("the node's state has been removed")
	}
	if os.Getppid() == s.Agent {
		return nil // the port of the API may still be that agent's
	}
	if c, err := net.DialTimeout("tcp", s.Config.API, time.Second); err == nil {
		c.Close()
		return errors.New("an agent of an older release has started, and needs the ports")
	}
	return nil
}
