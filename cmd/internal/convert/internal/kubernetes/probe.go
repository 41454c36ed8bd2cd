package kubernetes

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// probes adds the probes of a container. ports has the expressions for its named ports.
func (p *pod) probes(container *draft.Block, n *input.Node, ports map[string]draft.Expr, env *environment) {
	startup := 0
	for _, name := range []string{"startup", "readiness", "liveness"} {
		probe := n.Get(name + "Probe")
		b := &draft.Block{Type: name}
		if !addCheck(b, probe, ports, env) {
			continue
		}
		delay, period, failures := probe.Get("initialDelaySeconds").IntOr(0), positive(probe.Get("periodSeconds"), 10), positive(probe.Get("failureThreshold"), 3)
		b.Set("delay", seconds(delay, 0)).Set("period", seconds(period, 5)).Set("timeout", seconds(positive(probe.Get("timeoutSeconds"), 1), 1))
		b.SetInt("success", positive(probe.Get("successThreshold"), 1), 1).SetInt("failure", failures, 3)
		container.Append(b)
		allowed := startup + delay + period*failures
		if p.startTime = max(p.startTime, allowed); name == "startup" {
			startup = allowed
		}
	}
}

// positive reads a number for which 0 means the default.
func positive(n *input.Node, defaultValue int) int {
	if i := n.IntOr(0); i > 0 {
		return i
	}
	return defaultValue
}

// addCheck adds what a probe does, and reports whether it does anything.
func addCheck(b *draft.Block, probe *input.Node, ports map[string]draft.Expr, env *environment) bool {
	port := func(n *input.Node) draft.Expr {
		n.Get("host").OneOf("", "localhost", "127.0.0.1")
		if named := ports[n.Get("port").Text()]; named != nil {
			return named
		}
		return intOrString(n.Get("port"))
	}
	switch http, tcp, exec, grpc := probe.Get("httpGet"), probe.Get("tcpSocket"), probe.Get("exec"), probe.Get("grpc"); {
	case http != nil:
		h := b.Add("http", "")
		if path := "/" + strings.TrimPrefix(http.Get("path").Text(), "/"); path != "/" {
			h.Set("path", draft.Literal(path))
		}
		h.Set("port", port(http))
		if http.Get("scheme").Text() == "HTTPS" {
			h.Set("scheme", draft.Text("https"))
		}
		var headers draft.Map
		for _, header := range http.Get("httpHeaders").Items() {
			headers = headers.With(header.Get("name").Text(), draft.Literal(header.Get("value").Text()))
		}
		h.Set("headers", withDefaultHeaders(headers)).Set("follow_redirects", draft.True)
	case tcp != nil:
		b.Add("tcp", "").Set("port", port(tcp))
	case exec != nil:
		b.Add("exec", "").Set("command", env.probeWords(exec.Get("command")))
	case grpc != nil:
		b.Add("grpc", "").Set("port", port(grpc)).Set("service", draft.Literal(grpc.Get("service").Text()))
	default:
		return false
	}
	return true
}

// withDefaultHeaders adds the headers that the kubelet sends. Programs use them to exempt probes from logs and redirects.
func withDefaultHeaders(headers draft.Map) draft.Map {
	for _, d := range [][2]string{{"Accept", "*/*"}, {"User-Agent", "kube-probe/1.34"}} {
		if !slices.ContainsFunc(headers, func(h draft.Pair) bool { return strings.EqualFold(h.Key, d[0]) }) {
			headers = headers.With(d[0], draft.Literal(d[1]))
		}
	}
	return headers
}
