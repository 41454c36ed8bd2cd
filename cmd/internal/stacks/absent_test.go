package stacks_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/hcl"
)

// oldCluster has every object that is asked for, in the stack old.
var oldCluster = hcl.Options{
	Read: func(ref object.Ref) (object.Object, error) {
		o, err := object.New(ref.Kind)
		*o.Head() = object.Meta{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Stack: "old"}
		return o, err
	},
	Types: func(name string) (hcl.FetchedType, error) {
		return hcl.FetchedType{ResourceType: &object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: name, Stack: "old"},
			Spec: object.ResourceTypeSpec{Files: map[string]string{"main.hcl": `config_map "made" {}`}}}}, nil
	},
}

func TestGoneStackCannotBeRead(t *testing.T) {
	stack := func(name, text string) stacks.Stack {
		s := stacks.Stack{Dir: t.TempDir(), Name: name, Options: oldCluster}
		s.Options.Stack = name
		if err := os.WriteFile(filepath.Join(s.Dir, "main.hcl"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return s
	}
	for block, stays := range map[string]bool{
		`data "stack" "old" {}`:        false,
		`data "config_map" "left" {}`:  false,
		`resource "note" "first" {}`:   false,
		`data "config_map" "moved" {}`: true,
		`data "stack" "other" {}`:      true,
		`data "node" "n1" {}`:          true,
	} {
		all := []stacks.Stack{stack("app", block), stack("new", `config_map "moved" {}`)}
		if _, found := stacks.Load(all); found.HasErrors() {
			t.Fatalf("%s: %v", block, found)
		}
		_, found := stacks.LoadWithout(all, stacks.Absent{Gone: func(stack string) bool { return stack == "old" }})
		if found.HasErrors() == stays || !stays && !strings.Contains(found[0].Detail, "destroys the stack old") {
			t.Errorf("%s: %v", block, found)
		}
	}
}
