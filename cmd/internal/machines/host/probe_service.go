package host

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon/serviceflags"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// service is what a machine has of a master or a node.
type service struct {
	role object.Role

	unitFlags    []string // in the command line of its unit
	fileFlags    []string // in its environment file
	startedFlags []string // those of the file when the process started
	running      build
	failed       bool

	data          string // its directory
	free          object.Bytes
	cluster, name string // from its certificate
	address       string // of a master's API

	hasUnit, hasSettings, hasKeys, hasAdmin, hasLog, hasVolumes bool

	declaredFlags bool // an apply has written the extra flags
	brokenLink    bool // the path of the data directory leads to a missing target
	leaving       bool // berth cluster leave has begun
	recovery      machines.Recovery
}

// issuerPrefix precedes the cluster's ID in the name of its CA, also after a rotation.
const issuerPrefix = "Berth cluster "

func parseService(out sections, role object.Role) (service, error) {
	prefix := string(role) + "."
	if !out.has(prefix+"has") || out[prefix+"data"] == "" {
		return service{}, fmt.Errorf("the machine has not described the data of its %s", role)
	}
	has, unit := out.words(prefix+"has"), out.words(prefix+"unit")
	s := service{
		role:          role,
		unitFlags:     serviceflags.Split(strings.ReplaceAll(out[prefix+"command"], "$FLAGS", "")),
		fileFlags:     serviceflags.Split(out[prefix+"flags"]),
		startedFlags:  serviceflags.Split(strings.TrimPrefix(out[prefix+"started"], "FLAGS=")),
		failed:        slices.Contains(unit, "ActiveState=failed") || slices.Contains(unit, "SubState=auto-restart"),
		data:          out[prefix+"data"],
		address:       out[prefix+"address"],
		hasUnit:       out[prefix+"command"] != "",
		hasSettings:   slices.Contains(has, "settings"),
		hasKeys:       slices.Contains(has, "keys"),
		hasAdmin:      slices.Contains(has, "admin"),
		hasLog:        slices.Contains(has, "log"),
		hasVolumes:    slices.Contains(has, "volumes"),
		declaredFlags: slices.Contains(has, "declared-flags"),
		brokenLink:    slices.Contains(has, "broken-link"),
		leaving:       slices.Contains(has, "leaving"),
	}
	switch {
	case slices.Contains(has, "recovered-data"):
		s.recovery = machines.RecoveredData
	case slices.Contains(has, "recovered") && s.hasLog:
		s.recovery = machines.RecoveredMaster
	}
	var blocks, blockSize int64
	_, err := fmt.Sscan(out[prefix+"free"], &blocks, &blockSize)
	if err != nil && !s.brokenLink {
		return service{}, fmt.Errorf("cannot read the free space of %q: %w", s.data, err)
	}
	s.free = object.Bytes(blocks * blockSize)
	if s.running, err = parseBuild(out[prefix+"running"]); err != nil {
		return service{}, err
	}
	if out.has(prefix+"certificate") && !s.creating() {
		leaf, err := pki.Leaf([]byte(out[prefix+"certificate"]))
		if err != nil {
			return service{}, fmt.Errorf("cannot read the certificate %q: %w", s.data+"/pki/tls.pem", err)
		}
		s.cluster = strings.TrimPrefix(leaf.Issuer.CommonName, issuerPrefix)
		s.name = leaf.Subject.CommonName
	}
	return s, nil
}

func (s service) joined() bool { return s.cluster != "" }

// founder reports whether berth cluster create has set up the master, or has begun to.
func (s service) founder() bool {
	return slices.Contains(s.fileFlags, "--bootstrap") || s.creating()
}

// creating reports whether berth cluster create was interrupted before the master could run. No cluster exists then.
func (s service) creating() bool {
	canRun := s.hasSettings && s.hasUnit
	return s.hasAdmin && !s.hasLog && !canRun && !s.leaving
}

// flag returns the value that the service gets for a flag, or "".
func (s service) flag(name string) string {
	values := flagValues(slices.Concat(s.unitFlags, s.fileFlags), name)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

func (s service) facts() machines.Service {
	flags := serviceflags.Extra(s.role, s.fileFlags)
	runs := s.running.Version != ""
	return machines.Service{
		Configured: s.hasSettings || s.hasKeys || s.leaving,
		Joined:     s.joined(),
		Running:    s.running.Version,
		Failed:     s.failed,
		Flags:      flags,
		Declared:   s.declaredFlags,
		Stale:      runs && s.hasSettings && !slices.Equal(flags, serviceflags.Extra(s.role, s.startedFlags)),
	}
}

// flagValues returns the values of all occurrences of a flag.
func flagValues(flags []string, name string) (values []string) {
	for _, flag := range flags {
		if value, ok := strings.CutPrefix(flag, name+"="); ok {
			values = append(values, value)
		}
	}
	return values
}
