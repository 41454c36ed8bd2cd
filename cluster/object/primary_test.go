package object_test

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
)

func validationSummary(o object.Object) string {
	var found []string
	for _, d := range object.Validate(o) {
		found = append(found, d.Summary)
	}
	return strings.Join(found, "; ")
}

func containerWithPrimary(name string) object.Container {
	x := object.Container{Name: name, Image: "db:1"}
	schema.SetDefaults(&x)
	x.Primary = &object.PrimaryProbe{}
	schema.SetDefaults(x.Primary)
	x.Primary.TCP = &object.TCPProbe{Port: "5432"}
	return x
}

func TestValidatePrimaryProbe(t *testing.T) {
	for want, change := range map[string]func(*object.PodTemplate){
		"":                               func(*object.PodTemplate) {},
		"More than one primary probe":    func(p *object.PodTemplate) { p.Containers = append(p.Containers, containerWithPrimary("b")) },
		"Probe of an init container":     func(p *object.PodTemplate) { p.Init = append(p.Init, containerWithPrimary("b")) },
		"Probe needs exactly one method": func(p *object.PodTemplate) { p.PrimaryProbe().TCP = nil },
		"No such port":                   func(p *object.PodTemplate) { p.PrimaryProbe().TCP.Port = "api" },
		"Invalid duration":               func(p *object.PodTemplate) { p.PrimaryProbe().Takeover = 0 },
	} {
		set := &object.StatefulSet{Meta: object.Meta{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}}
		schema.SetDefaults(&set.Spec)
		set.Spec.Pod.Containers = []object.Container{containerWithPrimary("a")}
		change(&set.Spec.Pod)
		if got := validationSummary(set); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "default", Name: "db"}}
	schema.SetDefaults(&d.Spec)
	d.Spec.Pod.Containers = []object.Container{containerWithPrimary("a")}
	if got := validationSummary(d); got != "Primary probe outside a stateful set" {
		t.Errorf("in a deployment: %q", got)
	}
}

func TestValidateServiceRole(t *testing.T) {
	for want, change := range map[string]func(*object.ServiceSpec){
		"":                          func(s *object.ServiceSpec) { s.IncludeUnready = true },
		"Unknown value":             func(s *object.ServiceSpec) { s.Role = "leader" },
		"Role in a preview service": func(s *object.ServiceSpec) { s.Preview = true },
		"Role with shares": func(s *object.ServiceSpec) {
			s.Shares = []object.ServiceShare{{Name: "a", Selector: s.Selector, Weight: 1}}
		},
		"Superfluous attribute": func(s *object.ServiceSpec) { s.Type, s.ExternalName, s.Selector = "external", "db.example", nil },
	} {
		s := (&object.StatefulSet{Meta: object.Meta{Namespace: "default", Name: "db"}}).Service()
		s.Spec.Role = object.ServiceRolePrimary
		change(&s.Spec)
		if got := validationSummary(s); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRolesNeedFormat5(t *testing.T) {
	pod := object.Needs(&object.PodTemplate{Containers: []object.Container{containerWithPrimary("a")}})
	service := object.Needs(&object.ServiceSpec{Role: object.ServiceRoleReplica})
	if pod.Format != 5 || service.Format != 5 {
		t.Errorf("older nodes would ignore the probe or the role: %+v, %+v", pod, service)
	}
}
