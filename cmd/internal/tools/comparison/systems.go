package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// system runs each case from its manifestFile, in the namespace of its name.
type system interface {
	// apply returns the notes of the conversion, also if the apply then fails.
	apply(ctx context.Context, name string) (notes []string, err error)
	// delete returns when the pods of the case are gone.
	delete(ctx context.Context, name string) error
	deletePod(ctx context.Context, name, pod string) error
}

func manifestFile(name string) string { return "cases/" + name + ".yaml" }

func stackDir(name string) string { return "stacks/" + name }

type berth struct{ *box.Box }

func (b berth) apply(ctx context.Context, name string) (notes []string, err error) {
	converted, err := b.Run(ctx, b.BerthProgram, "convert", manifestFile(name), "--out", stackDir(name),
		"--namespace", name, "--stack", name, "--force", "--json")
	if err != nil {
		return nil, err
	}
	var report struct {
		Notes []struct{ Kind, Message string }
	}
	if err := json.Unmarshal([]byte(converted.Output), &report); err != nil {
		return nil, fmt.Errorf("cannot read the report of the conversion: %w", err)
	}
	for _, note := range report.Notes {
		notes = append(notes, note.Kind+": "+note.Message)
	}
	return notes, b.Do(ctx, b.BerthProgram, "-C", stackDir(name), "apply", "--auto-approve")
}

func (b berth) delete(ctx context.Context, name string) error {
	brief, cancel := context.WithTimeout(ctx, 40*time.Second)
	defer cancel()
	// Only an apply that has reached its time limit leaves a rollout to abort.
	_ = b.Do(brief, b.BerthProgram, "-C", stackDir(name), "rollout", "abort", "--stack", name)
	return b.Do(ctx, b.BerthProgram, "-C", stackDir(name), "destroy", "--auto-approve", "--destroy-data")
}

func (b berth) deletePod(ctx context.Context, name, pod string) error {
	return b.Do(ctx, b.BerthProgram, "delete", pod, "-n", name)
}

type kubernetes struct{ *box.Box }

// localVolume begins like a new disk, which is empty and writable only for root.
const localVolume = `metadata: {name: disk%d}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: %s}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]
`

// startKubernetes starts a cluster with the namespaces and the volumes that the cases need.
func startKubernetes(ctx context.Context, b *box.Box, cases []testCase) error {
	const volumes = 30
	k, err := b.StartKubernetes(ctx, box.KubernetesOptions{})
	if err != nil {
		return err
	}
	for i := range volumes {
		dir := fmt.Sprint("/var/lib/disks/", i)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := k.Create(ctx, "/api/v1/persistentvolumes", fmt.Sprintf(localVolume, i, dir)); err != nil {
			return err
		}
	}
	for _, c := range cases {
		if err := k.CreateNamespace(ctx, c.Name); err != nil {
			return err
		}
	}
	return nil
}

func (k kubernetes) apply(ctx context.Context, name string) (notes []string, err error) {
	return nil, k.Do(ctx, "kubectl", "-n", name, "apply", "-f", manifestFile(name))
}

func (k kubernetes) delete(ctx context.Context, name string) error {
	return k.Do(ctx, "kubectl", "-n", name, "delete", "--cascade=foreground", "--ignore-not-found", "-f", manifestFile(name))
}

func (k kubernetes) deletePod(ctx context.Context, name, pod string) error {
	return k.Do(ctx, "kubectl", "-n", name, "delete", "pod", pod)
}
