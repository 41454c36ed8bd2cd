package machine

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/durable"
)

//go:embed units/needrestart.conf
var needrestartExemption []byte

// needrestartSettings is a directory with settings of needrestart. Without an exemption there, Ubuntu would restart the
// node after every run of apt once a shim has been updated.
type needrestartSettings string

const systemNeedrestart needrestartSettings = "/etc/needrestart/conf.d"

// packaged returns the path of the exemption that Berth's packages install.
func (dir needrestartSettings) packaged() string { return filepath.Join(string(dir), "berth.conf") }

// own returns its path on a machine without a package. It has another name, so that a package can be installed later.
func (dir needrestartSettings) own() string { return filepath.Join(string(dir), "berth-node.conf") }

// exemptNode writes the exemption unless it exists. It does so even without needrestart, which may be installed later.
func (dir needrestartSettings) exemptNode() error {
	if pathExists(dir.packaged()) || pathExists(dir.own()) {
		return nil
	}
	err := os.MkdirAll(string(dir), 0o755)
	if err == nil {
		err = durable.Replace(dir.own(), needrestartExemption)
	}
	if err == nil {
		err = os.Chmod(dir.own(), 0o644) // other users run needrestart too
	}
	if err != nil {
		return fmt.Errorf("cannot exempt the node from needrestart: %w", err)
	}
	return nil
}

// forgetNode undoes exemptNode.
func (dir needrestartSettings) forgetNode() error { return os.RemoveAll(dir.own()) }
