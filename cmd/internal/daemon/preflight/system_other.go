//go:build !linux

package preflight

import (
	"context"
	"net/netip"
	"runtime"
)

func checkSystem(context.Context, Needs) Report {
	return Report{{"kernel", Problem, "masters and nodes need Linux, and this is " + runtime.GOOS, "Use a Linux machine or a virtual machine."}}
}

// InUse returns nil, because no node can run here.
func InUse(netip.Prefix) error { return nil }
