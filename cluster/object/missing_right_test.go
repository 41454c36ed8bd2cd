package object

import (
	"fmt"
	"strings"
	"testing"
)

// TestLack has what plans say to an author who cannot apply them.
func TestLack(t *testing.T) {
	at := func(kind Kind, namespace, name string) PlannedChange {
		return PlannedChange{Ref: Ref{Kind: kind, Namespace: namespace, Name: name}}
	}
	lacks := func(kind Kind, namespace, has string, holders ...string) MissingRight {
		return MissingRight{Right: Right{May: MayWrite, Kind: kind, Namespace: namespace}, Address: string(kind) + ".a", Has: has, Holders: holders}
	}
	var hundred []PlannedChange
	for i := range 100 {
		hundred = append(hundred, at(KindConfigMap, "pay", fmt.Sprint("a", i)))
	}
	var places []MissingRight
	for i := range 9 {
		places = append(places, lacks(KindSecret, fmt.Sprint("ns", i), MayWrite, "kim"))
	}
	for _, x := range []struct {
		name     string
		changes  []PlannedChange
		missing  []MissingRight
		expected bool
		text     string
	}{
		{"nothing", hundred, nil, false, ""},
		{"a reader, and a hundred objects", hundred, []MissingRight{lacks(KindConfigMap, "pay", MayRead, "kim", "login/ci/main/pay")}, true,
			"Applying requires write permission in pay, which kim and login/ci/main/pay have."},
		{"one holder", hundred, []MissingRight{lacks(KindConfigMap, "pay", "", "kim")}, true, "Applying requires write permission in pay, which kim has."},
		{"no holder", hundred, []MissingRight{lacks(KindConfigMap, "pay", "")}, true, "Applying requires write permission in pay, which administrators have."},
		{"two kinds of one namespace", []PlannedChange{at(KindSecret, "pay", "a"), at(KindService, "pay", "a")},
			[]MissingRight{lacks(KindSecret, "pay", "", "kim"), lacks(KindService, "pay", "", "kim")}, true, "Applying requires write permission in pay, which kim has."},
		{"a reader, in two places", []PlannedChange{at(KindSecret, "pay", "a"), at(KindNode, "", "n1")},
			[]MissingRight{lacks(KindSecret, "pay", "", "kim"), lacks(KindNode, "", "", "ops")}, true,
			`Applying requires these permissions: write in pay, which kim has; write on nodes in "*", which ops has.`},
		{"who can apply a part", []PlannedChange{at(KindSecret, "pay", "a"), at(KindNamespace, "", "a")}, []MissingRight{lacks(KindNamespace, "", "", "ops", "sam")}, false,
			`namespace.a needs write on namespaces in "*", which ops and sam have.`},
		{"who can apply a part, of a hundred", append([]PlannedChange{at(KindSecret, "pay", "a")}, hundred...), []MissingRight{lacks(KindConfigMap, "pay", "", "ops")}, false,
			"config_map.a and 99 other objects need write on config maps in pay, which ops has."},
		{"what reaches the machines", []PlannedChange{at(KindPod, "pay", "a")}, []MissingRight{{Right: Right{May: MayWrite, Kind: KindPod, Namespace: "pay", Host: true}, Special: true, Has: MayWrite, Message: "kim may not create pod.a in pay: …."}}, false,
			"kim may not create pod.a in pay: …."},
		{"a reason", hundred, []MissingRight{{Right: Right{May: MayWrite}, Reason: "grant.on-call", Has: MayGrant, Message: "…"}}, true, `To apply this, grant.on-call needs a reason: --reason "…".`},
		{"too many places to name", hundred, places, false, strings.Join([]string{
			"secret.a needs write in ns0, which kim has.", "secret.a needs write in ns1, which kim has.", "secret.a needs write in ns2, which kim has.",
			"secret.a needs write in ns3, which kim has.", "secret.a needs write in ns4, which kim has.", "4 more rights are missing."}, "\n")},
	} {
		t.Run(x.name, func(t *testing.T) {
			p := &Plan{Changes: x.changes, Missing: x.missing}
			got := p.Lack()
			if got.Text != x.text || got.Expected != x.expected {
				t.Errorf("%q, expected %v\nwant %q, %v", got.Text, got.Expected, x.text, x.expected)
			}
			if warned := len(p.LackWarning("You")); warned != 0 && (x.expected || x.text == "") || warned != 1 && !x.expected && x.text != "" {
				t.Errorf("%d warnings", warned)
			}
			if err := p.LackError(); (err != nil) != (x.text != "") {
				t.Errorf("error %v", err)
			}
		})
	}
}
