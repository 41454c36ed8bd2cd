package object_test

import (
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
)

// TestHostFields fails for a field that is in neither list: without that, a new one could be a way
// to the machines for all who may write a workload.
func TestHostFields(t *testing.T) {
	const file = "testdata/host.txt"
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	judged := map[string]bool{}
	for line := range strings.Lines(string(b)) {
		line, _, _ = strings.Cut(line, "#")
		head, fields, _ := strings.Cut(strings.TrimSpace(line), ":")
		of, answer, _ := strings.Cut(head, " ")
		for f := range strings.FieldsSeq(fields) {
			judged[of+"."+f] = answer == "yes"
		}
	}
	seen := map[reflect.Type]bool{}
	var walk func(reflect.Type)
	walk = func(of reflect.Type) {
		if of = element(of); of.Kind() != reflect.Struct || schema.IsScalar(of) || seen[of] {
			return
		}
		seen[of] = true
		for _, f := range schema.Fields(of) {
			name := of.Name() + "." + f.Name
			if f.Name == "" {
				name += "(pod)"
			}
			yes, known := judged[name]
			delete(judged, name)
			switch {
			case !known:
				t.Errorf("%s is new. Can it give a program access to the machine that it runs on, or have a node or master connect to an address of the writer's choice? "+
					"If so, give it the tag host:\"*\" and add it to %s as yes, else as no.", name, file)
			case yes != (f.Host != ""):
				t.Errorf("%s: %s says %v, and its host tag is %q", name, file, yes, f.Host)
			}
			walk(f.Type)
		}
	}
	for _, k := range object.Kinds() {
		if k.Declared {
			walk(k.SpecType())
		}
	}
	for name := range judged {
		t.Errorf("%s is gone: take it out of %s", name, file)
	}
}

func element(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t
}

// TestReachesEverywhere sets each field that reaches the machines, at every place where a spec can
// have it, alone: in pods of checks as in others.
func TestReachesEverywhere(t *testing.T) {
	places := 0
	for _, k := range object.Kinds() {
		var walk func(reflect.Type, []int, []reflect.Type)
		walk = func(of reflect.Type, path []int, above []reflect.Type) {
			if of = element(of); of.Kind() != reflect.Struct || schema.IsScalar(of) {
				return
			}
			for _, x := range above {
				if x == of {
					return
				}
			}
			for _, f := range schema.Fields(of) {
				here := append(path[:len(path):len(path)], f.Index)
				if f.Host == "" {
					walk(f.Type, here, append(above[:len(above):len(above)], of))
					continue
				}
				places++
				o := k.New()
				set(reflect.ValueOf(o.SpecPtr()).Elem(), here, f.Host)
				if got := object.Reaches(o); len(got) != 1 || !strings.HasSuffix(got[0], f.Name) {
					t.Errorf("%s of a %s at %v: %q", f.Name, k.Kind, here, got)
				}
			}
		}
		walk(k.SpecType(), nil, nil)
		if got := object.Reaches(k.New()); len(got) > 0 {
			t.Errorf("an empty %s: %q", k.Kind, got)
		}
	}
	if places < 50 {
		t.Errorf("only %d places", places)
	}
}

// set gives the field at a path a value that is not its default, and makes what leads there.
func set(v reflect.Value, path []int, host string) {
	for {
		switch v.Kind() {
		case reflect.Pointer:
			if v.IsNil() {
				v.Set(reflect.New(v.Type().Elem()))
			}
			v = v.Elem()
			continue
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			v = v.Index(0)
			continue
		}
		if len(path) == 0 {
			break
		}
		v, path = v.Field(path[0]), path[1:]
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Map:
		v.Set(reflect.ValueOf(map[string]string{"net.core.somaxconn": "1"}))
	case reflect.Int:
		v.SetInt(1)
	case reflect.String:
		v.SetString(strings.Trim(host, "*") + strings.Repeat("x", strings.Count(host, "*")))
	case reflect.Struct:
		set(v, []int{0}, "*")
	}
}
