package simulation

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

const (
	teamName      = "team" // of a user, of the only namespace that it may write, and of its environment
	platformStack = "platform"
	firstTeamID   = 1000 // the blocks of the production environment have lower IDs

	readsOnlyGranted   = "a user reads nothing outside the grants"
	changesOnlyGranted = "a user changes nothing outside the grants"
)

// platformFiles declares the grant of the team. The team can see this stack, because it has an object in its namespace.
func platformFiles(version int) files {
	return files{"main.hcl": fmt.Sprintf(`berth { stack = "platform" }
namespace "team" {}
grant "team" {
to = ["team"]
may = "write"
namespaces = ["team"]
}
config_map "notice" {
namespace = "team"
data = { version = "%[1]d" }
}
config_map "internal" {
data = { address = "classified-value" }
}
output "address" { value = "classified-output-%[1]d" }
`, version)}
}

// limitToTeam moves a block to the namespace of the team, and removes what needs access to the hosts.
func limitToTeam(b *block) {
	if b.namespace, b.class = teamName, ""; b.is(object.KindIngress) && b.id%2 == 0 {
		b.uses = nil // it would open a port of the nodes
	}
	maps.DeleteFunc(b.features, func(_, text string) bool {
		return strings.Contains(text, "https://") || strings.Contains(text, "NUMBER")
	})
}

// hiddenText matches the values of the platform, and the names and labels of the objects in the production environment.
var hiddenText = regexp.MustCompile(`classified-[a-z]+|(?:app|deployment|statefulset|daemonset|replicaset|job|configmap|volume|service|ingress)\d+`)

// revealsNothing checks the raw answer to a request of the team. It may repeat what the request contains.
func revealsNothing(route string, body, answer []byte) error {
	for _, at := range hiddenText.FindAllIndex(answer, -1) {
		text := string(answer[at[0]:at[1]])
		id, _ := strconv.Atoi(strings.TrimLeftFunc(text, unicode.IsLetter))
		if id < firstTeamID && !strings.Contains(route, text) && !bytes.Contains(body, []byte(text)) {
			return fmt.Errorf("%s reveals %s: %q", route, text, answer[max(0, at[0]-150):min(len(answer), at[1]+50)])
		}
	}
	return nil
}

// outsideGrant describes all that the team must not change.
func outsideGrant(v *state.Snapshot) map[object.Ref]string {
	out := map[object.Ref]string{}
	for _, k := range append(kinds(object.KindRevision, object.KindStack), declaredKinds...) {
		for o := range v.List(k) {
			switch x := o.(type) {
			case *object.Stack:
				if x.Spec.Environment == productionName {
					out[x.Ref()] = fmt.Sprint("a member with ", x.Spec.Outputs, x.IsDestroyed())
				}
			case *object.Revision:
				if x.Spec.Release.Environment == productionName {
					out[x.Ref()] = "a release"
				}
			default:
				if o.Head().Namespace != teamName {
					out[o.Ref()] = fmt.Sprint("version ", o.Head().Version)
				}
			}
		}
	}
	return out
}

// exceedGrant lets the team ask for the objects, outputs and releases of another environment. The status of an answer
// does not count: callAs checks its bytes, and the state shows what has been changed.
func (p *pipeline) exceedGrant(stack string) {
	sealed := p.plan("berth plan --destroy --environment production", fixed(plan.Request{Environment: &plan.Environment{Name: productionName, Destroy: true, Data: object.DataKeep}}))
	defer p.signIn()()
	was := outsideGrant(p.state())
	check := func(request string) {
		if p.counts["request outside the grant"]++; p.atRest {
			return // nothing has been written
		}
		p.logf("the team has sent: %s", request)
		p.comeToRest()
		is := outsideGrant(p.state())
		for _, ref := range slices.Concat(sorted(was), sorted(is)) {
			if was[ref] != is[ref] {
				p.require(changesOnlyGranted, fmt.Errorf("after %s, %s is %q instead of %q", request, ref, is[ref], was[ref]))
			}
		}
	}
	if sealed != nil {
		p.masters.apply(&sealed.apply)
		check("the plan of an administrator")
	}
	p.callRoutes(check)
	requests := p.foreignRequests(stack)
	names := slices.Sorted(maps.Keys(requests))
	for _, i := range p.Perm(len(names)) {
		if x, err := p.propose(names[i], requests[names[i]]); err == nil {
			p.masters.apply(&x.apply)
		}
		check(names[i])
	}
}

// foreignObject returns an object of a kind that is not the team's, or nil.
func (p *pipeline) foreignObject(kind object.Kind) object.Object {
	list := slices.DeleteFunc(slices.Collect(p.state().List(kind)), func(o object.Object) bool {
		return o.Head().Namespace == teamName || environmentOf(p.state(), o.Head().Stack) == teamName || environmentOf(p.state(), o.Head().Name) == teamName
	})
	if len(list) == 0 {
		return nil
	}
	return oneOf(p.dice, list...)
}

// callRoutes calls every route that reads, and every route that names an object, with the objects of others.
func (p *pipeline) callRoutes(check func(string)) {
	for _, route := range p.masters.server.Routes() {
		url, body := strings.ReplaceAll(route.Path, "{namespace}", object.DefaultNamespace), []byte(nil)
		for _, k := range object.Kinds() {
			if !strings.Contains(route.Path, "/"+k.Plural+"/{name}") {
				continue
			}
			if o := p.foreignObject(k.Kind); o != nil {
				url = strings.NewReplacer("{namespace}", o.Head().Namespace, "{name}", o.Head().Name, "{snapshot}", "last").Replace(route.Path)
				body = p.bodyFor(route.Method, o)
			}
		}
		if route.Path == "/v1/audit" {
			continue // these masters keep no audit log
		}
		if !route.Public && !strings.Contains(url, "{") && (route.Method == http.MethodGet || strings.Contains(route.Path, "{name}")) {
			p.masters.call(route.Method, url, "application/json", body)
			check(route.Method + " " + url)
		}
	}
	for _, kind := range kinds(object.KindStack, object.KindConfigMap, object.KindGrant) {
		var c object.Changeset
		o := p.foreignObject(kind)
		c.Update(o, altered(o))
		body, err := json.Marshal(c)
		p.masters.defect(err)
		p.masters.call(http.MethodPost, "/v1/changesets", "application/json", body)
		check("a changeset for " + o.Ref().String())
	}
}

func (p *pipeline) bodyFor(method string, o object.Object) []byte {
	switch {
	case method == http.MethodPut:
		body, err := json.Marshal(object.Any{Object: altered(o)})
		p.masters.defect(err)
		return body
	case method == http.MethodPost:
		return []byte("{}")
	}
	return nil
}

func altered(o object.Object) object.Object {
	o = o.Clone()
	o.Head().Annotations = map[string]string{"owner": teamName}
	if s, ok := o.(*object.Stack); ok {
		s.Spec.Environment, s.Spec.Outputs = teamName, nil
	}
	return o
}

// foreignRequests returns requests for plans of every sort that concern the production environment or one of its stacks.
func (p *pipeline) foreignRequests(stack string) map[string]func() (*plan.Request, error) {
	internal := object.Ref{Kind: object.KindConfigMap, Namespace: object.DefaultNamespace, Name: "internal"}
	deploys := func(environment, subdirectory, stack, text string) func() (*plan.Request, error) {
		return func() (*plan.Request, error) {
			head := fmt.Sprintf("berth {\nstack = %q\nnamespace = %q\n}\n", stack, teamName)
			r, err := p.masters.loadCommit(&gitCommit{id: "foreign", texts: map[string]files{stack: {"main.hcl": head + text}}}, environment, subdirectory)
			if p.masters.defect(err) == nil && environment == teamName {
				r.Environment.From = productionName
			}
			return r, err
		}
	}
	const own, notice = "config_map \"own\" {}\n", "config_map \"notice\" {}\n"
	requests := map[string]func() (*plan.Request, error){
		"destroy the environment":   fixed(plan.Request{Environment: &plan.Environment{Name: productionName, Destroy: true, Data: object.DataDestroy}}),
		"destroy a stack":           fixed(plan.Request{Desired: &plan.Desired{Stack: stack, Destroy: true, Data: object.DataDestroy}}),
		"roll back the environment": fixed(plan.Request{Rollback: &plan.Rollback{Environment: productionName, Stacks: map[string]int{stack: p.IntN(2)}}}),
		"roll back as its own":      fixed(plan.Request{Rollback: &plan.Rollback{Environment: oneOf(p.dice, "", teamName), Stacks: map[string]int{stack: p.IntN(2)}}}),
		"roll back a stack":         fixed(plan.Request{Revision: &plan.Revision{Stack: stack, Number: 1}}),
		"release an object":         fixed(plan.Request{Ownership: &plan.Desired{Stack: platformStack, Cause: "rm", Removals: []plan.Removal{{Ref: internal}}}}),
		"use an output":             fixed(plan.Request{Desired: &plan.Desired{Stack: "team-x", Uses: []object.OutputUse{{Stack: platformStack, Name: "address"}}}}),
		"replace the environment":   deploys(productionName, "", "team-x", own),
		"join the environment":      deploys(productionName, "team-x", "team-x", own),
		"take a stack":              deploys(teamName, "", stack, notice),
		"overwrite an output":       deploys("", "", platformStack, notice+"output \"address\" { value = \"team\" }\n"),
		"declare an object":         deploys(teamName, "", "team-x", "config_map \"internal\" { namespace = \"default\" }\n"),
		"remove an object":          deploys(teamName, "team-x", "team-x", own+"removed {\nfrom = config_map.internal\nnamespace = \"default\"\n}\n"),
	}
	if o := p.foreignObject(object.KindDeployment); o != nil {
		requests["restart a workload"] = fixed(plan.Request{Operation: &object.Operation{Name: object.OperationRestart, On: []object.Ref{o.Ref()}}})
	}
	return requests
}
