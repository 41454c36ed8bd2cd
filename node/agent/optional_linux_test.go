package agent

import (
	"reflect"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/node/agent/internal/images"
	"github.com/berthdev/berth/node/agent/internal/volumes"
	"github.com/berthdev/berth/node/network"
	"github.com/berthdev/berth/node/podidentity"
	"github.com/berthdev/berth/node/probe"
	"github.com/berthdev/berth/node/runtime"
	"github.com/berthdev/berth/node/storage"
)

// The agent finds these interfaces by type assertion, so a signature that drifts would silently turn a feature off.
func TestOptionalInterfaces(t *testing.T) {
	implements[*runtime.Runtime, images.Describer](t)
	implements[*runtime.Runtime, images.NamespacedRuntime](t)
	implements[*runtime.Runtime, leasingRuntime](t)
	implements[*runtime.Runtime, selfTestingRuntime](t)

	implements[*storage.Storage, volumes.ContentKeeper](t)
	implements[*storage.Storage, groupStorage](t)
	implements[*storage.Storage, volumes.Finder](t)
	implements[*storage.Storage, volumes.Snapshotter](t)
	implements[*storage.Storage, volumes.SupersedingStorage](t)

	implements[*client.Client, images.PullWatcher](t)
	implements[*client.Client, loginMasters](t)
	implements[*client.Client, movingMasters](t)
	implements[*client.Client, patchingMasters](t)

	implements[podidentity.Issuer, trustVersions](t)
	implements[*probe.Prober, lifeProber](t)
	implements[*network.Routes, probingTool](t)
}

func implements[Real, Optional any](t *testing.T) {
	t.Helper()
	if concrete, optional := reflect.TypeFor[Real](), reflect.TypeFor[Optional](); !concrete.Implements(optional) {
		t.Errorf("%s does not implement %s", concrete, optional)
	}
}
