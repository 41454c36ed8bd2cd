package object

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The limits of a path in a volume, in bytes. Linux allows 255 for a name and 4096 for a path, of
// which the node needs some for the volume's own directory.
const (
	longestFileName = 255
	longestFilePath = 1024
)

// IsFileKey reports whether a text can be a key of a config map or secret that is only mounted.
func IsFileKey(text string) bool { return wrongFilePath(text) == "" }

// wrongFilePath returns why a text is not the relative path of a file in a volume, or "".
func wrongFilePath(text string) string {
	names := strings.Split(text, "/")
	switch {
	case text == "":
		return "it is empty"
	case strings.HasPrefix(text, "/"):
		return "it is absolute; remove the leading slash"
	case slices.Contains(names, ".."):
		return `it contains "..", which leads out of the volume`
	case slices.Contains(names, "") || slices.Contains(names, "."):
		if clean := path.Clean(text); clean != "." {
			return fmt.Sprintf("write %q", clean)
		}
		return "it is the volume itself"
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return "it contains a control character or is not UTF-8"
	case len(text) > longestFilePath || slices.ContainsFunc(names, func(n string) bool { return len(n) > longestFileName }):
		return fmt.Sprintf("a name has at most %d bytes, and a path at most %d", longestFileName, longestFilePath)
	}
	return ""
}

// DataKeys returns the keys of a config map, a secret or a version of one, sorted. It includes those
// of binary data.
func DataKeys(o Object) []string {
	var keys []string
	switch x := o.(type) {
	case *ConfigMap:
		keys = slices.Concat(sortedKeys(x.Spec.Data), sortedKeys(x.Spec.BinaryData))
	case *Secret:
		keys = slices.Concat(sortedKeys(x.Spec.Data), sortedKeys(x.Spec.BinaryData))
	case *Content:
		keys = slices.Concat(sortedKeys(x.Spec.Data), sortedKeys(x.Spec.Binary), sortedKeys(x.Spec.Keys), sortedKeys(x.Spec.BinaryKeys))
	}
	slices.Sort(keys)
	return keys
}

// FirstKeyPath returns the first key of a config map, a secret or a version of one that is a path,
// or "". Every key for which IsDataKey is false counts as a path, and can only be used in volumes.
func FirstKeyPath(o Object) string {
	for _, k := range DataKeys(o) {
		if !IsDataKey(k) {
			return k
		}
	}
	return ""
}

func hasKeyPaths[V any](m map[string]V) bool {
	return !every(m, func(k string, _ V) bool { return IsDataKey(k) })
}

// HasForm implements schema.Formed: keys were plain names before they could be paths.
func (s ConfigMapSpec) HasForm(form string) bool {
	return form == "paths" && (hasKeyPaths(s.Data) || hasKeyPaths(s.BinaryData))
}

// HasForm implements schema.Formed, as for a config map.
func (s SecretSpec) HasForm(form string) bool {
	return form == "paths" && (hasKeyPaths(s.Data) || hasKeyPaths(s.BinaryData))
}

// HasForm implements schema.Formed, as for a config map.
func (s ContentSpec) HasForm(form string) bool {
	return form == "paths" && (hasKeyPaths(s.Data) || hasKeyPaths(s.Binary) || hasKeyPaths(s.Keys) || hasKeyPaths(s.BinaryKeys))
}
