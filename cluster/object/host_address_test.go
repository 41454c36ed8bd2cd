package object

import "testing"

func TestHostAddressIsValidated(t *testing.T) {
	for _, c := range []struct {
		address            string
		port               int
		hostNetwork, valid bool
	}{
		{"127.0.0.1", 80, false, true},
		{"192.0.2.1", 80, false, true},
		{"127.0.0.1", 0, false, false},
		{"127.0.0.1", 80, true, false},
		{"0.0.0.0", 80, false, false},
		{"::1", 80, false, false},
		{"localhost", 80, false, false},
	} {
		d := &Deployment{Meta: Meta{Kind: KindDeployment, Namespace: "default", Name: "web"}}
		d.Spec.Pod = PodTemplate{HostNetwork: c.hostNetwork, Containers: []Container{{Name: "main", Image: "web:1",
			Ports: []ContainerPort{{Name: "http", Port: 80, HostPort: c.port, HostAddress: c.address}}}}}
		SetDefaults(&d.Spec)
		if found := Validate(Complete(d)); found.HasErrors() == c.valid {
			t.Errorf("%+v: got %v", c, found)
		}
	}
}
