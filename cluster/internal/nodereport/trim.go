package nodereport

import (
	"maps"
	"reflect"
	"slices"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
)

// Limits for what the masters store of a node's report. The node agent sends far less.
const (
	maxText  = 4 << 10 // bytes of a text
	maxItems = 256     // entries of a list or map: events, labels, containers, lines of a log
)

// Trim cuts a report to what the masters store of it.
func Trim(r *object.Report) {
	trim(reflect.ValueOf(&r.Labels).Elem())
	trim(reflect.ValueOf(&r.Events).Elem())
	trim(reflect.ValueOf(&r.Status).Elem())
	for i := range r.Pulls {
		trim(reflect.ValueOf(&r.Pulls[i].Status).Elem())
	}
	for i := range r.Pods {
		trim(reflect.ValueOf(&r.Pods[i].Status).Elem())
	}
}

func trim(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.Len() > maxText {
			v.SetString(brief.Cut(v.String(), maxText))
		}
	case reflect.Pointer:
		if !v.IsNil() {
			trim(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				trim(v.Field(i))
			}
		}
	case reflect.Slice:
		if v.Len() > maxItems {
			v.SetLen(maxItems)
		}
		for i := range v.Len() {
			trim(v.Index(i))
		}
	case reflect.Map:
		if m, ok := v.Interface().(map[string]string); ok {
			for i, k := range slices.Sorted(maps.Keys(m)) {
				if i >= maxItems || len(k) > maxText {
					delete(m, k)
				} else if len(m[k]) > maxText {
					m[k] = brief.Cut(m[k], maxText)
				}
			}
		}
	}
}
