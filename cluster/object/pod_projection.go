package object

import (
	"cmp"
)

// Projection is a volume with files from several config maps and secrets.
type Projection struct {
	Sources []FileSource `json:"sources,omitempty" hcl:"source,block" doc:"Adds one key, or all keys, of a config map or secret. If two sources have a file with the same path, the later one is used."`
}

// FileSource selects keys of a config map or secret as files of a volume.
type FileSource struct {
	ConfigMap string   `json:"config_map,omitempty" hcl:"config_map" doc:"Name of the config map."`
	Secret    string   `json:"secret,omitempty" hcl:"secret" doc:"Name of the secret. The whole volume is then kept in memory."`
	Key       string   `json:"key,omitempty" hcl:"key" doc:"The key that becomes a file. Default: all keys."`
	Path      string   `json:"path,omitempty" hcl:"path" doc:"Relative path of that file in the volume. Default: the key."`
	Mode      FileMode `json:"mode,omitzero" hcl:"mode" doc:"File mode of that file. Default: the mode of the volume."`
}

// Ref returns the config map or secret, for a pod in a namespace.
func (s FileSource) Ref(namespace string) Ref {
	if s.Secret != "" {
		return Ref{Kind: KindSecret, Namespace: namespace, Name: s.Secret}
	}
	return Ref{Kind: KindConfigMap, Namespace: namespace, Name: s.ConfigMap}
}

// PathOf returns the path of a key's file in the volume, and whether the source selects that key.
func (s FileSource) PathOf(key string) (path string, selected bool) {
	return cmp.Or(s.Path, key), s.Key == "" || s.Key == key
}

// Sources returns where the files of a volume come from. Volumes that containers can write have no sources.
func (v Volume) Sources() []FileSource {
	switch {
	case v.Projected != nil:
		return v.Projected.Sources
	case v.ConfigMap != "" || v.Secret != "":
		return []FileSource{{ConfigMap: v.ConfigMap, Secret: v.Secret}}
	}
	return nil
}

func (p *Projection) check(c *checker, at *step) {
	if len(p.Sources) == 0 {
		c.fail(at, "No source", "Add a source block with a config_map or a secret.")
	}
	files := map[string]bool{}
	for _, s := range p.Sources {
		files[cmp.Or(s.Path, s.Key)] = true
	}
	for _, file := range sortedKeys(files) {
		for i := range len(file) {
			if file[i] == '/' && i > 0 && files[file[:i]] {
				c.fail(at, "Both a file and a directory", "%q is a file, so it cannot contain %q. Change one of the paths.", file[:i], file)
			}
		}
	}
}

func (s *FileSource) check(c *checker, at *step) {
	if (s.ConfigMap == "") == (s.Secret == "") {
		c.fail(at, "Not one source", "A source block must have exactly one of config_map and secret.")
	}
	if s.Key == "" && (s.Path != "" || s.Mode != 0) {
		c.fail(at, "Only with a key", "path and mode describe one file. Add key, or remove them.")
	}
	if why := wrongFilePath(s.Path); s.Path != "" && why != "" {
		c.fail(at.to("path"), "Invalid path", "%q is not the relative path of a file in the volume: %s.", s.Path, why)
	}
	if s.Mode < 0 || s.Mode > 0o777 {
		c.fail(at.to("mode"), "Invalid mode", "Files have \"0777\" at most.")
	}
}
