package runtime

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/node/runtime/container"
)

// Sandboxes manages the namespaces of a node's pods, which are pinned below Dir by the pod's id.
type Sandboxes struct{ Dir string }

// Create creates and pins the namespaces of a pod; existing ones are kept.
func (s Sandboxes) Create(pod, hostname string, shares bool) (container.Namespaces, error) {
	return CreateNamespaces(filepath.Join(s.Dir, pod), hostname, shares)
}

// Remove unpins them. Missing namespaces are not an error.
func (s Sandboxes) Remove(pod string) error { return RemoveNamespaces(filepath.Join(s.Dir, pod)) }

// Alive reports whether the pod's network namespace exists. After a reboot the file may exist, but
// not the namespace.
func (s Sandboxes) Alive(pod string) bool {
	return pinned(namespaceFiles(filepath.Join(s.Dir, pod)).Net)
}

// NetworkPattern returns a pattern for filepath.Glob that matches the network namespaces of all pods.
func (s Sandboxes) NetworkPattern() string { return namespaceFiles(filepath.Join(s.Dir, "*")).Net }

// Pods returns the sorted ids of the pods that have namespaces.
func (s Sandboxes) Pods() ([]string, error) {
	entries, err := os.ReadDir(s.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var out []string
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out, err
}
