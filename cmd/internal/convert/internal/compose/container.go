package compose

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-shellwords"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

func (p *pod) container(s *service) {
	b := s.block
	p.image(s)
	entrypoint, command := p.words(s, s.Get("entrypoint")), p.words(s, s.Get("command"))
	if s.Get("entrypoint") != nil && len(entrypoint) == 0 { // it clears that of the image
		entrypoint, command = command, nil
	}
	b.Set("command", entrypoint).Set("args", command).Set("work_dir", p.text(s.Get("working_dir")))
	b.Set("user", p.text(s.Get("user"))).SetIf("reap", s.Get("init").True())
	if signal := strings.ToUpper(p.known(s.Get("stop_signal")).Text()); signal != "" {
		b.Set("stop_signal", draft.Literal("SIG"+strings.TrimPrefix(signal, "SIG")))
	}
	if hooks := s.Get("pre_stop").Items(); len(hooks) == 1 {
		b.Set("before_stop", p.words(s, hooks[0].Get("command")))
	}
	p.security(s)
	p.environment(s)
	p.containerPorts(s)
	p.resources(s)
	p.containerMounts(s)
	p.healthCheck(s)

	for _, key := range []string{"tty", "stdin_open"} {
		if s.Get(key).True() {
			p.Lost(b, s.Get(key), "Containers have no terminal and no open input. A program that waits for input exits, and output may be buffered.")
		}
	}
	if driver := s.Get("logging", "driver"); driver == nil || driver.OneOf("json-file", "local", "journald", "none") {
		s.Ignore("logging") // nodes store and rotate the logs
	} else {
		p.Lost(b, s.Get("logging"), "Berth has no logging drivers. The logs stay on the nodes, where a daemon set can collect them.")
	}
	if n := s.Get("develop"); n != nil {
		p.Info(b, n, "develop is left out: it only configures docker compose watch.")
	}
	s.Get("ipc").OneOf("private", "shareable")
	s.Get("runtime").OneOf("runc")
}

func (p *pod) image(s *service) {
	policy := s.Get("pull_policy")
	policy.OneOf("always", "never", "missing", "if_not_present", "build")
	if s.build != nil {
		s.block.Set("image", p.builtImage(s))
		return
	}
	s.block.Set("image", p.text(s.Get("image")))
	if policy.OneOf("always", "never") {
		s.block.Set("pull", draft.Text(policy.Peek()))
	}
}

// concealWords returns a command without its passwords, and without its values from a private file.
func (p *pod) concealWords(n *input.Node, words []draft.Text) draft.List {
	list := p.ConcealWords(p.object, words)
	for i, word := range list {
		if t, ok := word.(draft.Text); ok {
			list[i] = p.hide(n, p.object.Name+"_"+n.Key, t)
		}
	}
	return list
}

// words reads a command. Compose splits a string into words after it has inserted the variables, and runs
// no shell.
func (p *pod) words(s *service, n *input.Node) draft.List {
	var words []draft.Text
	if n.Is(input.List) {
		for _, item := range n.Items() {
			words = append(words, p.secretText(item, p.object))
		}
		return p.concealWords(n, words)
	}
	parser := shellwords.NewParser()
	current, err := parser.Parse(n.Peek())
	if err != nil {
		return nil // it stays unread
	}
	if n.Done(); parser.Position >= 0 {
		p.Check(s.block, n, "Compose runs no shell, so it ignores everything after the first operator such as && or |. This command does the same.")
	}
	line := draft.Literal(n.Peek())
	if p.templates[n] != nil {
		p.kept[n] = true
		line = p.textOf(p.splittable(s, n, len(current)), n, func(name string, code draft.Code) draft.Text { return p.Store(p.object, name, code) })
	}
	split, _ := shellwords.Parse(string(line))
	for _, word := range split {
		words = append(words, draft.Text(word))
	}
	return p.concealWords(n, words)
}

// splittable returns the template of a command in which the variables that change the number of words are
// replaced by their values.
func (p *pod) splittable(s *service, n *input.Node, count int) template {
	t := slices.Clone(p.templates[n])
	var line strings.Builder
	for _, x := range t {
		line.WriteString(cmp.Or(x.literal, standIn))
	}
	if words, err := shellwords.Parse(line.String()); err == nil && len(words) == count {
		return t
	}
	for i, x := range t {
		if value, _ := x.evaluate(p.lookup); x.name != "" && (value == "" || strings.ContainsAny(value, " \t\n\"'")) && !draft.IsSecretName(x.name) {
			t[i] = part{literal: value}
			p.Info(s.block, n, "%s is fixed at the current value of %s, which is not a single word.", n.Path(), x.name)
		}
	}
	return t
}

func (p *pod) security(s *service) {
	b := s.block
	b.SetIf("read_only_root", s.Get("read_only").True()).SetIf("privileged", s.Get("privileged").True())
	for _, n := range s.Get("security_opt").Items() {
		switch option := strings.Replace(n.Peek(), "=", ":", 1); {
		case option == "no-new-privileges" || option == "no-new-privileges:true":
			b.Set("no_new_privileges", draft.True)
		case option == "seccomp:unconfined" || option == "apparmor:unconfined":
			b.Set(strings.TrimSuffix(option, ":unconfined"), draft.Text("unconfined"))
		case option != "no-new-privileges:false" && option != "label:disable": // Berth sets no SELinux labels
			continue
		}
		n.Done()
	}
	b.In("capabilities").Set("add", draft.Capabilities(s.Get("cap_add").Texts())).Set("drop", draft.Capabilities(s.Get("cap_drop").Texts()))
}

// Docker's defaults for a health check.
const (
	defaultInterval      = 30 * time.Second
	defaultRetries       = 3
	defaultStartInterval = 5 * time.Second
)

// endlessFailures keeps a startup probe from restarting its container.
const endlessFailures = 1_000_000

// healthCheck adds probes if another service waits for the check. Otherwise, Docker does nothing when it fails.
func (p *pod) healthCheck(s *service) {
	check := s.Get("healthcheck")
	test := check.Get("test").Items()
	switch {
	case check == nil && s.healthNeeded == nil:
		return
	case check.Get("disable").True() || len(test) > 0 && test[0].Peek() == "NONE" || p.object.Kind == object.KindJob:
		check.Done()
		return
	case s.healthNeeded == nil:
		p.Info(s.block, check, "The health check is left out: no service waits for it, so Docker only displayed its result. To revert releases that fail the check, add it as a readiness probe.")
		return
	case len(test) == 0:
		p.Lost(s.block, cmp.Or(check, s.healthNeeded), "Berth does not read the HEALTHCHECK of an image. Add its command as a readiness probe.")
		return
	}
	var command []draft.Text
	if !check.Get("test").Is(input.List) || test[0].OneOf("CMD-SHELL") {
		command = []draft.Text{"/bin/sh", "-c"}
	}
	if test[0].OneOf("CMD", "CMD-SHELL") {
		test = test[1:]
	}
	for _, n := range test {
		command = append(command, p.secretText(n, p.object))
	}
	setting := func(key string, defaultValue time.Duration) time.Duration {
		d, _ := p.readDuration(check.Get(key))
		return cmp.Or(d, defaultValue)
	}
	interval, retries := setting("interval", defaultInterval), cmp.Or(check.Get("retries").IntOr(0), defaultRetries)
	timeout, startPeriod, words := setting("timeout", defaultInterval), setting("start_period", 0), p.concealWords(check.Get("test"), command)
	probe := func(name, key string, period time.Duration, failures int) {
		b := s.block.Add(name, "").Set("period", p.hideComputed(check.Get(key), draft.Duration(max(period, object.ShortestPeriod.D()))))
		b.Set("timeout", p.hideComputed(check.Get("timeout"), draft.Duration(timeout))).SetInt("failure", failures, 3).Add("exec", "").Set("command", words)
	}
	if early := setting("start_interval", defaultStartInterval); early < interval && (startPeriod > 0 || check.Get("start_interval") != nil) {
		probe("startup", "start_interval", early, endlessFailures)
	}
	probe("readiness", "interval", interval, retries)
	// A pod is not ready until the first success, so the start period only extends the deadline.
	p.startTime = max(p.startTime, startPeriod+(interval+timeout)*time.Duration(min(retries, 10_000)))
}
