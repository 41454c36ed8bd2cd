package state_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/state"
)

// A B-tree that the fields of an exported type lead to is compiled again by every importer.
func TestSnapshotHidesTheTrees(t *testing.T) {
	seen := map[reflect.Type]bool{}
	var visit func(path string, typ reflect.Type)
	visit = func(path string, typ reflect.Type) {
		if seen[typ] {
			return
		}
		seen[typ] = true
		switch kind := typ.Kind(); {
		case strings.HasSuffix(typ.PkgPath(), "/btree"):
			t.Errorf("%s has the type %s; use the interface tree instead", path, typ)
		case kind == reflect.Struct:
			for f := range typ.Fields() {
				visit(path+"."+f.Name, f.Type)
			}
		case kind == reflect.Pointer, kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
			visit(path, typ.Elem())
		}
	}
	visit("Store", reflect.TypeFor[state.Store]())
	visit("Hasher", reflect.TypeFor[state.Hasher]())
}
