package simulation

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The clients use only what nodes get: services, endpoints, ingresses and the rules of policies.

// request is something that clients ask for again and again.
type request struct {
	from string // the label app of the pods that send it; empty for a node
	to   string
}

// answer is the result of a request, and the service or ingress that it went to.
type answer struct {
	at  object.Ref
	err error
}

// askEverything sends a request from a node to each service and route, and from each ready pod to its server.
func askEverything(v *state.Snapshot) map[request]answer {
	out := map[request]answer{}
	for s := range state.All[*object.Service](v, object.KindService) {
		if s.Spec.Type != "external" {
			port := append(slices.Clip(s.Spec.Ports), object.ServicePort{})[0]
			_, err := connect(v, nil, s, port.Name)
			out[request{to: s.Ref().String()}] = answer{s.Ref(), err}
		}
	}
	for in := range state.All[*object.Ingress](v, object.KindIngress) {
		for _, d := range in.Destinations() {
			s, err := resolve(v, d.Service)
			if err == nil {
				var port object.ServicePort
				if port, err = d.FindOpenPort(s); err == nil {
					_, err = connect(v, nil, s, port.Name)
				}
			}
			out[request{to: in.Spec.Host + " " + d.Path}] = answer{in.Ref(), err}
		}
	}
	for p := range state.All[*object.Pod](v, object.KindPod, state.InNamespace(applicationNamespace)) {
		if r := (request{p.Labels["app"], "its server"}); out[r].err == nil && setting(v, p, "SERVER") != "" && hasWork(v, p) {
			_, out[r] = callServer(v, p)
		}
	}
	return out
}

// hasWork reports whether a pod is ready, and is not kept idle by a blue-green update.
func hasWork(v *state.Snapshot, p *object.Pod) bool {
	d, ok := state.Find[*object.Deployment](v, v.WorkloadOf(p))
	if ok && d.Spec.Update.Strategy == "blue_green" && d.Status.Canary != nil {
		st, set := &d.Status, p.Owner.Name // a set that was kept from the release before stays idle
		ok = (st.Canary.Set == set) == (st.Canary.Weight > 0) && slices.Contains([]string{st.Canary.Set, st.Proven, st.Previous}, set)
	}
	return ok && serves(p) == 1
}

// resolve finds a service as DNS does.
func resolve(v *state.Snapshot, name object.Ref) (*object.Service, error) {
	if s, ok := state.Find[*object.Service](v, name); ok {
		return s, nil
	}
	for s := range state.All[*object.Service](v, object.KindService, state.InNamespace(name.Namespace)) {
		if s.HasVersionNamed(name.Name) {
			return s, nil
		}
	}
	return nil, fmt.Errorf("%s does not resolve", name)
}

// callServer connects a pod to the address in its environment.
func callServer(v *state.Snapshot, from *object.Pod) ([]*object.Pod, answer) {
	host, number, _ := strings.Cut(setting(v, from, "SERVER"), ":")
	name, _, _ := strings.Cut(host, ".")
	s, err := resolve(v, object.Ref{Kind: object.KindService, Namespace: from.Namespace, Name: name})
	if err != nil {
		return nil, answer{err: err}
	}
	for _, port := range s.OpenPorts() {
		if strconv.Itoa(port.Port) == number {
			servers, err := connect(v, from, s, port.Name)
			return servers, answer{s.Ref(), err}
		}
	}
	return nil, answer{err: fmt.Errorf("%s refuses connections to port %s", s.Ref(), number)}
}

var (
	errNoEndpoint = errors.New("no pod receives its traffic")
	errPreview    = errors.New("a preview service answers only while the newest version is ready")
	errDropped    = errors.New("a network policy drops the packets")
)

// connect returns the pods that answer at a port of a service, and an error if any connection can fail. from is nil
// for a node.
func connect(v *state.Snapshot, from *object.Pod, s *object.Service, port string) (servers []*object.Pod, err error) {
	if s.Spec.Preview {
		return nil, errPreview
	}
	all, ok := state.Find[*object.Endpoints](v, object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name})
	if !ok {
		return nil, errNoEndpoint
	}
	shares := s.Spec.SharesIn(all)
	for _, e := range all.Spec.Ready {
		weighs := len(shares) == 0 || slices.ContainsFunc(shares, func(x object.ServiceShare) bool { return x.Name == e.Share && x.Weight > 0 })
		p, ok := state.Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: s.Namespace, Name: e.Pod})
		switch target := e.Ports[port]; {
		case !ok || !weighs || e.Unready || p.IsRun() || port != "" && target == 0:
		case !slices.Contains([]string{"", strconv.Itoa(target)}, setting(v, p, "PORT")):
			err = fmt.Errorf("%s does not listen on port %d", p.Ref(), target)
		case !admits(v, from, p, target):
			err = fmt.Errorf("%w to %s", errDropped, p.Ref())
		default:
			servers = append(servers, p)
		}
	}
	if err == nil && len(servers) == 0 {
		err = errNoEndpoint
	}
	return servers, err
}

// admits reports whether the rules for incoming packets let a pod or a node connect to a port of a pod.
func admits(v *state.Snapshot, from, to *object.Pod, port int) bool {
	var source string
	if from != nil {
		source = from.Status.Address
	} else {
		n, _ := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: nodeNames[0]})
		source, _, _ = strings.Cut(n.Spec.PodRange, "/")
	}
	isolated := false
	for r := range state.All[*object.PolicyRules](v, object.KindPolicyRules, state.InNamespace(to.Namespace)) {
		if r.Spec.Ingress == nil || !object.HasLabels(to.Labels, r.Spec.Selector) {
			continue
		}
		isolated = true
		for _, rule := range r.Spec.Ingress.Rules {
			open := len(rule.Ports) == 0 || slices.ContainsFunc(rule.Ports, func(p object.ResolvedPort) bool { return p.From <= port && port <= p.To })
			if open && (rule.Anybody || slices.Contains(rule.Peers, source)) {
				return true
			}
		}
	}
	return !isolated
}

// haveServers checks how many pods receive the traffic of some services of the default namespace.
func haveServers(v *state.Snapshot, least map[string]int) error {
	for name, n := range least {
		s, err := resolve(v, object.Ref{Kind: object.KindService, Namespace: object.DefaultNamespace, Name: name})
		if err != nil {
			return err
		}
		if servers, err := connect(v, nil, s, s.Spec.Ports[0].Name); len(servers) < n || err != nil {
			return errors.Join(fmt.Errorf("%s has %d", name, len(servers)), err)
		}
	}
	return nil
}
