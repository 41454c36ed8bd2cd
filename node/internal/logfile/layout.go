// Package logfile finds and reads the log files of containers. The runtime writes them to POD/CONTAINER/ATTEMPT/NUMBER.log
// below the node's log directory.
package logfile

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/node/runtime/container"
)

// Replaced is the subdirectory to which the agent moves the directories of former pods. They are one level deeper
// there, so that a log collector does not send them again.
const Replaced = ".replaced"

const suffix = ".log"

// PodDir returns the directory of a pod.
func PodDir(root string, p container.Pod) string {
	return filepath.Join(root, fmt.Sprintf("%s_%s_%d", p.Namespace, p.Name, p.Created))
}

// Attempts returns the attempts in the directory of a container, oldest first.
func Attempts(dir string) []int {
	entries, _ := os.ReadDir(dir)
	var out []int
	for _, e := range entries {
		if n, err := strconv.Atoi(e.Name()); err == nil {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out
}

// Path returns the path of a file in the directory of an attempt. The first one has the number 1.
func Path(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%06d%s", number, suffix))
}

// Numbers returns the numbers of an attempt's files, oldest first.
func Numbers(dir string) []uint64 {
	entries, _ := os.ReadDir(dir)
	var out []uint64
	for _, e := range entries {
		num, ok := strings.CutSuffix(e.Name(), suffix)
		if n, err := strconv.ParseUint(num, 10, 64); ok && err == nil {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out
}
