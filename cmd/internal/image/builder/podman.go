package builder

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// firstWithRemoteSecrets is the first remote client that neither loses a build secret (containers/podman#17382) nor
// leaves it in the context (containers/podman#28334).
var firstWithRemoteSecrets = []int{5, 8, 2}

// probePodman also finds out whether the program is a remote client, which alone reports a server.
func (b *Builder) probePodman(ctx context.Context) error {
	var version strings.Builder
	err := b.run(ctx, &version, "version", "--format", "{{if .Server}}{{.Client.Version}}{{end}}")
	b.remoteClient = strings.TrimSpace(version.String())
	return err
}

func (b *Builder) checkRemoteSecrets() error {
	var major, minor, patch int
	_, _ = fmt.Sscanf(b.remoteClient, "%d.%d.%d", &major, &minor, &patch) // an unknown version counts as an old one
	if b.remoteClient == "" || slices.Compare([]int{major, minor, patch}, firstWithRemoteSecrets) >= 0 {
		return nil
	}
	return &object.Error{
		Code:    object.CodeInvalid,
		Message: "the remote client of Podman " + b.remoteClient + " loses build secrets, or copies them into the image",
		Hint:    "Upgrade Podman to 5.8.2 or later, or set " + choiceVariable + " to docker.",
	}
}
