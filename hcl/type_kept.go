package hcl

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/object"
)

// FetchedType is a resource type that the configuration does not declare.
type FetchedType struct {
	*object.ResourceType
	Dir string // where its files are on this machine; empty: nowhere
}

// typeFile has the fields of a resource type beside its files, in the directory where these are kept.
const typeFile = ".resource_type.json"

// HashOfType returns a hash of all that a resource type determines.
func HashOfType(t *object.ResourceType) string {
	sum := digestOf(t)
	return "h1:" + base64.StdEncoding.EncodeToString(sum[:])
}

// WriteType writes the files of a resource type into an empty directory, so that ReadType returns the
// type again.
func WriteType(dir string, t *object.ResourceType) error {
	for name, text := range filesOf(t.Spec.Files) {
		file := filepath.FromSlash(name)
		if !filepath.IsLocal(file) {
			return fmt.Errorf("the resource type %s has a file outside its directory, %q", t.Name, name)
		}
		file = filepath.Join(dir, file)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, text, 0o644); err != nil {
			return err
		}
	}
	spec := t.Spec
	spec.Files = nil
	text, err := json.MarshalIndent(spec, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, typeFile), append(text, '\n'), 0o644)
}

// ReadType returns the resource type of a name that WriteType has written.
func ReadType(dir, name string) (*object.ResourceType, error) {
	t := &object.ResourceType{Meta: object.Meta{Kind: object.KindResourceType, Name: name}}
	text, err := ReadFile(filepath.Join(dir, typeFile))
	if err == nil {
		err = json.Unmarshal(text, &t.Spec)
	}
	if err != nil {
		return nil, err
	}
	files, err := readType(dir, nil)
	t.Spec.Files = files.stored()
	return t, err
}
