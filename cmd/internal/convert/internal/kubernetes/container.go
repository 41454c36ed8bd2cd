package kubernetes

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// container adds the block of a container or an init container.
func (p *pod) container(blockType string, n *input.Node) (*draft.Block, error) {
	image := n.Get("image")
	switch {
	case image.Peek() == "" || n.Get("name").Peek() == "":
		return nil, n.Errorf("Incomplete container", "A container of %s has no name or no image. If it is a patch, render the whole configuration first.", p.w.manifest)
	case input.IsHelmTemplate(image.Peek()):
		return nil, input.HelmError(image.File, image.Line)
	}
	sidecar := blockType == "init" && n.Get("restartPolicy").OneOf("Always")
	if sidecar {
		blockType = "container"
	}
	name := n.Get("name").Text()
	if !object.IsName(name) {
		name = draft.Name(name)
	}
	b := p.Add(blockType, name).Set("image", p.image(image)).SetIf("sidecar", sidecar)
	if blockType == "container" && !sidecar {
		p.w.images = append(p.w.images, image.Peek())
	}
	if policy := n.Get("imagePullPolicy"); policy.OneOf("Always", "Never") {
		b.Set("pull", draft.Text(strings.ToLower(policy.Peek())))
	} else {
		policy.OneOf("IfNotPresent")
	}
	p.infoOnce(n.Get("name"), noInjection)
	env := p.environment(b, n)
	b.Set("command", env.words(n.Get("command"))).Set("args", env.words(n.Get("args")))
	b.Set("work_dir", draft.Literal(n.Get("workingDir").Text())).Set("env", env.variables)
	p.lifecycle(b, n.Get("lifecycle"))
	p.security(b, n.Get("securityContext"))
	names := p.containerPorts(b, n)
	p.resources(b, n.Get("resources"))
	p.mounts(b, n)
	if blockType == "container" {
		p.probes(b, n, names, env)
	}
	n.Ignore("terminationMessagePath", "terminationMessagePolicy", "resizePolicy", "stdinOnce")
	n.Get("stdin").OneOf("false")
	if n.Get("tty").True() {
		p.Differs(b, n.Get("tty"), "Containers have no terminal. A shell without a command exits immediately.")
	}
	p.Rest(b, n)
	return b, nil
}

// image returns an image, or a variable in place of a placeholder that a script was meant to replace.
func (p *pod) image(n *input.Node) draft.Text {
	if image := n.Text(); !strings.ContainsAny(image, "$<{ ") {
		return draft.Literal(image)
	}
	return draft.Insert(p.Ask(p.w.name+"_image", draft.String, false, n, "the image, for which the manifest has a placeholder").Ref())
}

func (p *pod) lifecycle(b *draft.Block, n *input.Node) {
	b.Set("before_stop", draft.Strings(n.Get("preStop", "exec", "command").Texts()))
	b.Set("stop_delay", seconds(n.Get("preStop", "sleep", "seconds").IntOr(0), 0))
	b.Set("stop_signal", draft.Literal(n.Get("stopSignal").Text()))
	if hook := n.Get("postStart"); hook != nil {
		p.Lost(b, hook, "Berth has no hook after the start. Move its work to an init container, a sidecar or a job.")
	}
}

// security translates a container's security context. That of the pod supplies defaults.
func (p *pod) security(b *draft.Block, own *input.Node) {
	setting := func(keys ...string) *input.Node {
		ofPod := p.spec.Get("securityContext").Get(keys...)
		if own.Get(keys...) == nil {
			return ofPod
		}
		ofPod.Done()
		return own.Get(keys...)
	}
	user, hasUser := setting("runAsUser").Int()
	switch group, hasGroup := setting("runAsGroup").Int(); {
	case hasUser && hasGroup:
		b.Set("user", draft.Text(strconv.Itoa(user)+":"+strconv.Itoa(group)))
	case hasUser:
		b.Set("user", draft.Text(strconv.Itoa(user)))
	case hasGroup:
		p.groups = append(p.groups, group)
		p.Differs(b, setting("runAsGroup"), "Berth sets a primary group only together with a user, so group %d is a supplementary one.", group)
	}
	if guard := setting("runAsNonRoot"); guard.True() && user == 0 {
		p.Check(b, guard, "Berth does not enforce runAsNonRoot: if the image's user is root, the container runs as root. Set user to rule that out.")
	}
	setting("runAsNonRoot").Done()
	b.SetIf("read_only_root", own.Get("readOnlyRootFilesystem").True())
	b.SetIf("no_new_privileges", own.Get("allowPrivilegeEscalation").False()).SetIf("privileged", own.Get("privileged").True())
	for _, profile := range [][2]string{{"seccompProfile", "seccomp"}, {"appArmorProfile", "apparmor"}} {
		if kind := setting(profile[0], "type"); kind.OneOf("Unconfined") {
			b.Set(profile[1], draft.Text("unconfined"))
		} else {
			kind.OneOf("RuntimeDefault")
		}
	}
	own.Get("procMount").OneOf("Default")
	for _, change := range []string{"add", "drop"} {
		b.In("capabilities").Set(change, draft.Capabilities(own.Get("capabilities", change).Texts()))
	}
}

type containerPort struct {
	protocol       string
	port, hostPort int
}

// protocolOf reads a protocol in lower case.
func protocolOf(n *input.Node) string {
	return strings.ToLower(cmp.Or(n.Get("protocol").Text(), "tcp"))
}

// containerPorts adds the ports, and returns the expressions for them by their names in the input.
func (p *pod) containerPorts(b *draft.Block, container *input.Node) map[string]draft.Expr {
	byName := map[string]draft.Expr{}
	for _, n := range container.Get("ports").Items() {
		number, ok := n.Get("containerPort").Int()
		if !ok {
			continue
		}
		name, port := n.Get("name").Text(), containerPort{protocolOf(n), number, n.Get("hostPort").IntOr(0)}
		byName[name] = draft.Int(number)
		address := n.Get("hostIP").Text()
		if port.hostPort != 0 && strings.Contains(address, ":") {
			port.hostPort = 0
			p.Lost(b, n.Get("hostIP"), "The host port is not published, because it cannot be bound to an IPv6 address.")
		}
		if port.hostPort == 0 || address == "0.0.0.0" || p.spec.Get("hostNetwork").True() {
			address = ""
		}
		if b.Type == "init" || p.ports[port] {
			continue
		}
		if p.ports == nil {
			p.ports = map[containerPort]bool{}
		}
		p.ports[port] = true
		label := p.portNames.TakePort(name, number, port.protocol)
		byName[name] = draft.Literal(label)
		draft.SetPort(b.Add("port", label), draft.Int(number), port.protocol).SetInt("host_port", port.hostPort, 0).Set("host_address", draft.Literal(address))
	}
	return byName
}

// requestOf returns a request among the resources of a container. A limit alone is also the request.
func requestOf(resources *input.Node, name string) *input.Node {
	return cmp.Or(resources.Get("requests", name), resources.Get("limits", name))
}

func (p *pod) resources(container *draft.Block, n *input.Node) {
	requests, limits := n.Get("requests"), n.Get("limits")
	request := func(name string) *input.Node { return requestOf(n, name) }
	b := container.In("resources").Set("cpu", cpuOf(request("cpu"))).Set("memory", bytesOf(request("memory")))
	b.In("limits").Set("cpu", cpuOf(limits.Get("cpu"))).Set("memory", bytesOf(limits.Get("memory")))
	var devices draft.Map
	for _, r := range slices.Concat(requests.Entries(), limits.Entries()) {
		switch {
		case r.Key == "ephemeral-storage":
			p.infoOnce(r, noDiskLimit)
			r.Done()
		case strings.Contains(r.Key, "/"):
			count := int(quantity(r, 1))
			if count == 0 {
				continue
			}
			kind := r.Key
			if strings.Contains(kind, "gpu") && kind != "nvidia.com/gpu" { // the names of other device plugins are not CDI kinds
				kind = "gpu"
			}
			p.NeedDevices(kind, count)
			if devices = devices.With(kind, draft.Int(count)); r == request(r.Key) {
				p.Check(b, r, "The nodes need a CDI specification for %s, in place of Kubernetes' device plugin.", kind)
			}
		}
	}
	b.Set("devices", devices)
}
