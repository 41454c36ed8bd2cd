// Package simnode is a node of `berth dev up --simulate`: a simulated node of package fake that anyone can use
// without a script. It runs no containers, and says so wherever a real node would use one.
package simnode

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/profile"
	"github.com/berthdev/berth/node/fake"
)

// Config describes a node.
type Config struct {
	Name, Version string
	Labels        map[string]string
	Masters       fake.Masters
	Listener      net.Listener
	TLS           *tls.Config // admits only masters
	Elections     string      // a directory that all nodes of the cluster share
}

// Run runs the node until ctx ends.
func Run(ctx context.Context, c Config) error {
	node := fake.New(fake.Config{
		Name: c.Name, Labels: c.Labels, Masters: c.Masters, Reveal: true, Otherwise: behavior, Election: directoryElection(c.Elections),
		Status: object.NodeStatus{
			Address: c.Listener.Addr().String(), Version: c.Version, Message: "simulated: no container runs",
			Attributes: map[string]string{"os": "linux", "arch": "amd64", "simulated": "true", object.FormatAttribute: strconv.Itoa(object.Format)},
			Devices:    object.NodeDevices{Any: true},
		},
	})
	server := &http.Server{Handler: handler(c.Name, node), TLSConfig: c.TLS, ReadHeaderTimeout: time.Minute}
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return errors.Join(node.Run(running), server.Close()) })
	g.Go(func() error { return server.ServeTLS(c.Listener, "", "") })
	if err := g.Wait(); ctx.Err() == nil {
		return err
	}
	return nil
}

// behavior lets every container work, unless its command or its tag asks for a failure. The times are long
// enough to watch a rollout.
func behavior(c *object.Container, finite bool) fake.Behavior {
	b := fake.Behavior{Start: 300 * time.Millisecond, Ready: 500 * time.Millisecond, Stop: 200 * time.Millisecond}
	name, _, _ := strings.Cut(path.Base(c.Image), "@")
	_, tag, _ := strings.Cut(name, ":")
	switch {
	case len(c.Command) > 0 && path.Base(c.Command[0]) == "false":
		b.Crash, b.NotReady, b.Log = 100*time.Millisecond, true, []string{"(simulated) the command is false"}
	case strings.Contains(tag, "broken"):
		b.Crash, b.NotReady, b.Log = 100*time.Millisecond, true, []string{`(simulated) the tag of the image contains "broken"`}
	case finite:
		b.Exit = time.Second
	}
	return b
}

// handler answers the masters. Only volumes and profiles have anything to offer.
func handler(name string, node *fake.Node) http.Handler {
	m := http.NewServeMux()
	m.Handle("/v1/volumes/", node.Handler())
	m.HandleFunc("GET /v1/images", func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(object.NodeImages{Node: name}) // the master notices a failure
	})
	m.HandleFunc("GET "+profile.AgentPath, func(w http.ResponseWriter, r *http.Request) {
		var refusal *object.Error
		if errors.As(profile.Serve(w, r), &refusal) { // any other error means that the master has disconnected
			refuse(w, refusal)
		}
	})
	for route, lacks := range map[string]string{
		"/v1/exec/":       "there is no container to run a program in",
		"/v1/files/":      "there are no files to copy",
		"/v1/forward/":    "nothing listens at the ports of pods",
		"/v1/logs/":       "there are no logs",
		"POST /v1/images": "it needs no images",
		"/":               "there is nothing to measure",
	} {
		m.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) { refuse(w, Refusal("node "+name, lacks)) })
	}
	return m
}

func refuse(w http.ResponseWriter, e *object.Error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusBadRequest)
	_ = json.NewEncoder(w).Encode(map[string]*object.Error{"error": e}) // the master notices a failure
}

// Refusal returns the error for something that needs real containers.
func Refusal(subject, lacks string) *object.Error {
	return &object.Error{Code: object.CodeInvalid, Message: subject + " is simulated and runs no containers, so " + lacks,
		Hint: "For real containers, use a Linux machine: sudo berth dev up"}
}
