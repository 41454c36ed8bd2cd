package view

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestRecordsPointToTheEntrance(t *testing.T) {
	in := &object.Ingress{Spec: object.IngressSpec{Host: "shop.example"}}
	in.Status.Nodes = []object.IngressNode{{Name: "n1", Address: "10.0.0.11"}}
	for entrance, want := range map[string]string{
		"":                        "IN A 10.0.0.11",
		"192.0.2.80":              "IN A 192.0.2.80",
		"lb.example 2001:db8::80": "IN AAAA 2001:db8::80",
		"lb.example lb2.example":  "IN CNAME lb.example.",
		"shop.example":            "none",
	} {
		var out strings.Builder
		PendingCertificate(&out, in, strings.Fields(entrance))
		if got := out.String(); !strings.Contains(got, want) || strings.Count(got, "\n  ") != 1 {
			t.Errorf("with the entrance %q, want only %q:%s", entrance, want, got)
		}
	}
}
