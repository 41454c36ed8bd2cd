package machine

import (
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/daemon/simnode"
)

// Run prints the URL of a service or an ingress for this machine, on which the cluster's hosts run.
func (c *DevOpenCmd) Run(s *cli.Session) error {
	ref, err := lookup.ParseRef(s, c.Object, c.NamespaceFlags, object.KindService)
	if err != nil {
		return err
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	if s.Simulated() {
		return simnode.Refusal("this cluster", "nothing answers at the addresses of its services")
	}
	var address string
	switch ref.Kind {
	case object.KindService:
		address, err = serviceURL(s, cl, ref)
	case object.KindIngress:
		address, err = ingressURL(s, cl, ref)
	default:
		return object.Errorf(object.CodeInvalid, ref, "has no URL; services and ingresses have one")
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(s.Stdout, address)
	browser, err := exec.LookPath("xdg-open")
	if c.Print || !strings.HasPrefix(address, "http") || err != nil || s.Environ("DISPLAY") == "" && s.Environ("WAYLAND_DISPLAY") == "" {
		return nil
	}
	return exec.CommandContext(s.Ctx, browser, address).Run()
}

func serviceURL(s *cli.Session, cl *client.Client, ref object.Ref) (string, error) {
	svc, err := client.Get[*object.Service](s.Ctx, cl, ref)
	if err != nil {
		return "", err
	}
	if svc.Spec.Address == "" || len(svc.Spec.Ports) == 0 {
		e := object.Errorf(object.CodeInvalid, ref, "has no address or no port of its own")
		e.Hint = "berth port-forward reaches its pods."
		return "", e
	}
	return "http://" + net.JoinHostPort(svc.Spec.Address, strconv.Itoa(svc.Spec.Ports[0].Port)) + "/", nil
}

func ingressURL(s *cli.Session, cl *client.Client, ref object.Ref) (string, error) {
	in, err := client.Get[*object.Ingress](s.Ctx, cl, ref)
	if err != nil {
		return "", err
	}
	page, err := cl.List(s.Ctx, object.KindNode, client.ListOptions{})
	if err != nil {
		return "", err
	}
	for _, x := range page.Items {
		n, ok := x.Object.(*object.Node)
		if !ok || n.Labels[object.LabelIngress] != "true" || n.Status.Condition != object.NodeReady {
			continue
		}
		host, _, err := net.SplitHostPort(n.Status.Address)
		if err != nil {
			continue
		}
		var ports []string
		for _, p := range in.Spec.Ports {
			ports = append(ports, p.Protocol+"://"+net.JoinHostPort(host, strconv.Itoa(p.Port)))
		}
		if len(in.Spec.Paths) == 0 {
			return strings.Join(ports, "\n"), nil
		}
		if len(ports) > 0 {
			fmt.Fprintf(s.Stderr, "Node %s also forwards %s.\n", n.Name, strings.Join(ports, ", "))
		}
		if in.Spec.Host == "" {
			return "http://" + host + "/", nil
		}
		name := strings.Replace(in.Spec.Host, "*", "any", 1)
		fmt.Fprintf(s.Stderr, "Node %s serves it for the host %s. If this machine cannot resolve that name: curl --resolve %s:80:%s http://%s/\n", n.Name, in.Spec.Host, name, host, name)
		return "http://" + name + "/", nil
	}
	return "", object.Errorf(object.CodeUnavailable, ref, "no node that is ready serves ingresses")
}
