package simulation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// application has three tiers. Each calls the one before it, and an ingress leads to the last. They are in one stack or
// in several, which must make no difference to its users.
type application struct {
	tiers    [3]tier
	password int
	quota    int
	full     bool // see profile
	policies bool // the namespace is isolated, and policies allow the calls
	crashes  bool // a pod exits if it cannot log in when it starts; otherwise it does not become ready
}

type tier struct {
	stack    string
	update   string
	declares bool // the pods declare their port
	image    int
	broken   bool
	label    int // a label of its pods, which selectors copy
	listens  int // the port of its pods
	port     int // the port of its service
	name     int // of its service, which is renamed
	service  int // in the label of its service's block, so that another service takes its place
	policy   int // the same for its policy
	engine   int // in the labels of its blocks, so that the objects are replaced
}

const applicationNamespace = "shop"

func newApplication(d dice) *application {
	x := &application{quota: 100, policies: d.percent(40), crashes: d.percent(50)}
	for i, stack := range oneOf(d, []string{"db", "api", "web"}, []string{"db", "api", "web"}, []string{"db", "web", "web"}, []string{"web", "web", "web"}) {
		x.tiers[i] = tier{stack: stack, listens: 8000, port: 80, declares: d.percent(50), update: oneOf(d, "", "", "", "surge = 0\nunavailable = 1", `strategy = "recreate"`,
			"strategy = \"canary\"\nsurge = 1\nstep \"most\" {\nweight = 80\npause = \"10s\"\n}", "strategy = \"blue_green\"\nblue_green { keep = \"30s\" }")}
	}
	return x
}

// releaseApplication applies a few changes of the application together. A release that fails is taken back in git, too.
func (a actor) releaseApplication() bool {
	next := *a.application
	for range 1 + a.IntN(4) {
		t := &next.tiers[a.IntN(len(next.tiers))]
		*oneOf(a.dice, &t.image, &t.label, &t.label, &t.listens, &t.port, &t.name, &t.engine, &t.service, &t.policy, &next.password, &next.password, &next.quota)++
	}
	if _, exists := a.state().NewestRevision("web"); exists && a.percent(40) {
		next.tiers[oneOf(a.dice, 0, 1, 2, 2, 2)].broken = true
	}
	accepted := a.commit(a.planTogether("berth -C shop apply --all", next.render()))
	if accepted && !slices.ContainsFunc(next.tiers[:], func(t tier) bool { return t.broken }) {
		*a.application = next
	}
	return accepted
}

func (x *application) render() map[string]files {
	isolate := ""
	if x.policies {
		isolate = `isolate = ["ingress"]`
	}
	texts := map[string]string{"platform": fmt.Sprintf("namespace %q {\nquota { pods = %d }\n%s\n}\n", applicationNamespace, x.quota, isolate)}
	for i, t := range x.tiers {
		texts[t.stack] += x.renderTier(i)
	}
	out := map[string]files{}
	for stack, text := range texts {
		out[stack] = files{"main.hcl": fmt.Sprintf("berth {\nstack = %q\nnamespace = %q\n}\n%s", stack, applicationNamespace, text)}
	}
	return out
}

func (x *application) renderTier(i int) string {
	t, out := x.tiers[i], &strings.Builder{}
	block := func(i int) string { return fmt.Sprintf("tier%d-%d", i, x.tiers[i].engine) }
	labels := func(i int) string {
		return fmt.Sprintf(`{ app = "tier%d", engine = "%d", version = "%d" }`, i, x.tiers[i].engine, x.tiers[i].label)
	}
	service := func(i int) string { return fmt.Sprintf("%s-%d", block(i), x.tiers[i].service) }
	address := func(i int) string { return fmt.Sprintf(`"${service.%s.host}:%d"`, service(i), x.tiers[i].port) }
	env, more, image := fmt.Sprintf(`PORT = "%d", CRASHES = "%t"`, t.listens, x.crashes), "", fmt.Sprint(t.image)
	switch {
	case i == 0:
		env += fmt.Sprintf(`, ACCEPTS = "%d"`, x.password)
	case x.tiers[i-1].stack == t.stack:
		env += ", SERVER = " + address(i-1)
	default:
		fmt.Fprintf(out, "data \"stack\" %q {}\n", x.tiers[i-1].stack)
		env += fmt.Sprintf(", SERVER = data.stack.%s.outputs.tier%d", x.tiers[i-1].stack, i-1)
	}
	if i == 1 {
		env += fmt.Sprintf(`, PASSWORD = "%d"`, x.password)
	}
	if t.declares {
		more = fmt.Sprintf("port \"http\" { port = %d }\n", t.listens)
	}
	if x.full {
		more += "resources { memory = \"1536Mi\" }\n"
	}
	if t.broken {
		image = brokenVersion
	}
	fmt.Fprintf(out, "deployment %q {\nreplicas = 2\nupdate {\n%s\n}\npod {\nlabels = %s\ncontainer \"main\" {\nimage = \"shop:%s\"\nenv = { %s }\n%sreadiness {\ntcp { port = %d }\n}\n}\n}\n}\n",
		block(i), t.update, labels(i), image, env, more, t.listens)
	fmt.Fprintf(out, "service %[1]q {\nname = \"%[1]s-%d\"\nselector = deployment.%s.pod.labels\nport \"http\" {\nport = %d\ntarget = %d\n}\n}\n", service(i), t.name, block(i), t.port, t.listens)
	fmt.Fprintf(out, "output \"tier%d\" { value = %s }\n", i, address(i))
	from := "nodes = true"
	if i+1 < len(x.tiers) {
		from = "selector = " + labels(i+1)
	} else {
		fmt.Fprintf(out, "ingress \"shop\" {\nhost = \"shop.example\"\npath \"/\" {\nservice = service.%s.name\nport = %d\n}\n}\n", service(i), t.port)
	}
	if x.policies {
		fmt.Fprintf(out, "network_policy \"tier%d-%d\" {\nselector = deployment.%s.pod.labels\ningress {\nfrom { %s }\nport { port = %d }\n}\n}\n", i, t.policy, block(i), from, t.listens)
	}
	return out.String()
}

// setting returns a variable in the environment of a pod. The simulated programs listen on PORT, call SERVER, and log
// in there with PASSWORD, which has to be the one that the server ACCEPTS.
func setting(v *state.Snapshot, p *object.Pod, name string) string {
	if t := v.Template(p); t != nil {
		return string(t.Containers[0].Env[name])
	}
	return ""
}

// logIn lets a starting process try to log in to its server. It becomes ready only after that has succeeded.
func (w *world) logIn(p *object.Pod, x *process) {
	v := w.state()
	if !x.locked || w.now.Before(x.running) {
		return
	}
	servers, _ := callServer(v, p)
	if slices.ContainsFunc(servers, func(s *object.Pod) bool { return setting(v, s, "ACCEPTS") == setting(v, p, "PASSWORD") }) {
		x.locked, x.crashes, x.ready = false, false, w.now.Add(probeTime)
		return
	}
	w.counts["login failed"]++
	x.crashes = setting(v, p, "CRASHES") == "true"
	if w.watch != nil && !(w.release.isUndisturbed() && w.release.has("web", "api", "db")) {
		w.watch.brokenPods++
	}
}
