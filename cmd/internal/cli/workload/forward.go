package workload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// ForwardCmd is `berth port-forward`.
type ForwardCmd struct {
	cli.NamespaceFlags
	Object string   `arg:"" complete:"pod|workload|service" help:"Pod to forward to. For service/NAME, deployment/NAME or replica_set/NAME, each connection goes to one of the ready pods."`
	Ports  []string `arg:"" help:"Ports as LOCAL:REMOTE, or REMOTE to use the same port at both ends. For a service, REMOTE is the number or name of a service port."`
	Listen string   `default:"127.0.0.1" placeholder:"ADDRESS" help:"Local address to listen on."`
}

// forwarding is a local port and its destination.
type forwarding struct {
	local  int
	remote string
}

// Run forwards connections until it is interrupted.
func (c *ForwardCmd) Run(s *cli.Session) error {
	ref, err := lookup.ParseRef(s, c.Object, c.NamespaceFlags, object.KindPod)
	if err != nil {
		return err
	}
	ports, err := forwardings(c.Ports)
	if err != nil {
		return err
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	if ref, err = lookup.WorkloadOf(s, cl, ref, "berth port-forward", object.Kind.HasPods); err != nil {
		return err
	}
	for _, p := range ports { // errors come before anything listens
		if _, _, err := target(s.Ctx, cl, ref, p.remote); err != nil {
			return err
		}
	}
	if err := checkExec(s.Ctx, cl, ref.Namespace); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(s.Ctx)
	for _, p := range ports {
		l, err := net.Listen("tcp", net.JoinHostPort(c.Listen, strconv.Itoa(p.local)))
		if err != nil {
			return &object.Error{Code: object.CodeUnavailable, Message: fmt.Sprintf("cannot listen on %s port %d: %v", c.Listen, p.local, err), Hint: "Choose another local port: LOCAL:REMOTE."}
		}
		fmt.Fprintf(s.Stdout, "Forwarding %s to %s port %s\n", l.Addr(), ref.Address(), p.remote)
		stop := context.AfterFunc(ctx, func() { l.Close() })
		defer stop()
		g.Go(func() error { return forwardPort(ctx, s, cl, l, ref, p.remote) })
	}
	err = g.Wait()
	if s.Ctx.Err() != nil {
		return nil
	}
	return err
}

// checkExec returns an error if the client has no right to connect to pods of the namespace, since
// every connection would fail. A grant for a kind of workload also allows its pods. Masters that
// cannot answer this refuse the connections themselves.
func checkExec(ctx context.Context, cl *client.Client, namespace string) error {
	var refusal string
	for _, kind := range append([]object.Kind{object.KindPod}, object.Workloads()...) {
		me, err := cl.Rights(ctx, object.Right{May: object.MayExec, Kind: kind, Namespace: namespace})
		if err != nil || me.Allowed {
			return nil
		}
		if refusal == "" {
			refusal = me.Message
		}
	}
	message, hint, _ := strings.Cut(refusal, ". ")
	return &object.Error{Code: object.CodeForbidden, Message: "not allowed: " + message, Hint: hint}
}

func forwardings(specs []string) ([]forwarding, error) {
	var out []forwarding
	for _, spec := range specs {
		local, remote, two := strings.Cut(spec, ":")
		if !two {
			remote = local
		}
		n, err := strconv.Atoi(local)
		if err != nil && !two {
			n, err = 0, nil // a name: any free local port
		}
		if err != nil || n < 0 || n > 65535 || remote == "" {
			return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q is not a pair of ports", spec), Hint: "Write LOCAL:REMOTE, such as 8080:80, or one port for both."}
		}
		out = append(out, forwarding{n, remote})
	}
	return out, nil
}

// forwardPort accepts the connections of a listener.
func forwardPort(ctx context.Context, s *cli.Session, cl *client.Client, l net.Listener, ref object.Ref, remote string) error {
	for {
		conn, err := l.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		}
		go func() {
			defer conn.Close()
			if err := connectPod(ctx, cl, conn, ref, remote); err != nil && ctx.Err() == nil {
				fmt.Fprintf(s.Stderr, "%s: %v\n", conn.RemoteAddr(), err)
			}
		}()
	}
}

// connectPod connects conn to a pod until either side closes it.
func connectPod(ctx context.Context, cl *client.Client, conn net.Conn, ref object.Ref, remote string) error {
	pod, port, err := target(ctx, cl, ref, remote)
	if err != nil {
		return err
	}
	stream, err := cl.Forward(ctx, pod, port)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	done := make(chan struct{}, 2)
	for _, pair := range [][2]io.ReadWriter{{stream, conn}, {conn, stream}} {
		go func() {
			_, _ = io.Copy(pair[0], pair[1]) // any error ends the connection
			done <- struct{}{}
		}()
	}
	<-done
	return stream.Close()
}

// target returns a ready pod and its port number.
func target(ctx context.Context, cl *client.Client, ref object.Ref, remote string) (object.Ref, int, error) {
	if ref.Kind == object.KindService {
		return serviceTarget(ctx, cl, ref, remote)
	}
	pods := []*object.Pod{}
	if ref.Kind == object.KindPod {
		p, err := client.Get[*object.Pod](ctx, cl, ref)
		if err != nil {
			return object.Ref{}, 0, err
		}
		pods = append(pods, p)
	} else {
		owned, err := podsOfWorkload(ctx, cl, ref)
		if err != nil {
			return object.Ref{}, 0, err
		}
		for _, p := range owned {
			if p.Status.Ready {
				pods = append(pods, p)
			}
		}
	}
	if len(pods) == 0 {
		return object.Ref{}, 0, object.Errorf(object.CodeUnavailable, ref, "has no ready pod")
	}
	p := pods[rand.IntN(len(pods))]
	port, err := podPort(p, remote)
	return p.Ref(), port, err
}

// podsOfWorkload returns the pods of a workload with their templates, also those of its replica
// sets.
func podsOfWorkload(ctx context.Context, cl *client.Client, ref object.Ref) ([]*object.Pod, error) {
	if !ref.Kind.HasPods() {
		return nil, object.Errorf(object.CodeInvalid, ref, "has no pods; services and these kinds have: %s", lookup.KindsWithPods())
	}
	if _, err := cl.Get(ctx, ref); err != nil {
		return nil, err
	}
	owners := map[object.Ref]bool{ref: true}
	for kind := ref.Kind.Owns(); ; kind = kind.Owns() {
		page, err := cl.List(ctx, kind, client.ListOptions{Namespace: ref.Namespace})
		if err != nil {
			return nil, err
		}
		var out []*object.Pod
		for _, x := range page.Items {
			if !owners[x.Object.Head().Owner] {
				continue
			}
			if p, ok := x.Object.(*object.Pod); ok {
				out = append(out, p)
			}
			owners[x.Ref()] = true
		}
		if kind == object.KindPod {
			return out, nil
		}
	}
}

// podPort returns a port of a pod by number or name.
func podPort(p *object.Pod, remote string) (int, error) {
	if n, err := strconv.Atoi(remote); err == nil {
		return n, nil
	}
	var names []string
	if p.Spec.Pod != nil {
		for i := range p.Spec.Pod.Containers {
			for _, x := range p.Spec.Pod.Containers[i].Ports {
				if x.Name == remote {
					return x.Port, nil
				}
				names = append(names, x.Name)
			}
		}
	}
	e := object.Errorf(object.CodeNotFound, p.Ref(), "has no port named %q", remote)
	e.Hint = object.DidYouMean(remote, names)
	return 0, e
}

// serviceTarget returns one of the service's endpoints.
func serviceTarget(ctx context.Context, cl *client.Client, ref object.Ref, remote string) (object.Ref, int, error) {
	svc, err := client.Get[*object.Service](ctx, cl, ref)
	if err != nil {
		return object.Ref{}, 0, err
	}
	name := ""
	var known []string
	for _, p := range svc.Spec.Ports {
		if p.Name == remote || strconv.Itoa(p.Port) == remote {
			name = p.Name
		}
		known = append(known, p.Name, strconv.Itoa(p.Port))
	}
	number, numeric := object.PortRef(remote).Number()
	if name == "" && (!numeric || !svc.ForwardsAllPorts()) {
		e := object.Errorf(object.CodeNotFound, ref, "has no port %s", remote)
		if e.Hint = object.DidYouMean(remote, known); e.Hint == "" {
			e.Hint = fmt.Sprintf("It has %q.", known)
		}
		return object.Ref{}, 0, e
	}
	ends, err := client.Get[*object.Endpoints](ctx, cl, object.Ref{Kind: object.KindEndpoints, Namespace: ref.Namespace, Name: ref.Name})
	if err != nil && !object.IsCode(err, object.CodeNotFound) {
		return object.Ref{}, 0, err
	}
	if err != nil || len(ends.Spec.Ready) == 0 {
		return object.Ref{}, 0, object.Errorf(object.CodeUnavailable, ref, "has no ready pod")
	}
	e := ends.Spec.Ready[rand.IntN(len(ends.Spec.Ready))]
	port, ok := e.Ports[name]
	if name == "" {
		name, port, ok = remote, number, e.AllPorts
	}
	if !ok {
		return object.Ref{}, 0, object.Errorf(object.CodeInvalid, ref, "pod %s has no port for %q", e.Pod, name)
	}
	return object.Ref{Kind: object.KindPod, Namespace: ref.Namespace, Name: e.Pod}, port, nil
}
