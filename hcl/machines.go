package hcl

import (
	"bytes"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Machines is the desired state of a cluster's servers. A directory declares either machines or a stack.
type Machines struct {
	Cluster       string    // see Configuration.Cluster
	Version       string    // without a leading v
	Programs      string    // a URL, an absolute path, or empty
	FoundingFlags []string  // of berth cluster create, such as --pods=10.1.0.0/16
	Machines      []Machine // in the order of their blocks, and then of their keys
	Range         *object.Range
	Source        object.Source // what git knows is left to the caller

	// APIFrom may reach Berth's ports besides members and pods. If it is nil, the ports are not guarded.
	APIFrom         []netip.Prefix
	SecurityUpdates bool
}

// Machine is one instance of a machine block.
type Machine struct {
	Address string // machine.server["a"]
	Range   *object.Range

	Name      string
	SSH       string // a destination for the ssh program
	Advertise string
	HostKey   string // the type and the key, without a comment
	// The roles are all false only for roles = [], which asks for the machine's removal.
	Master, Node, Ingress bool
	// The flags are nil if their attribute is omitted or null.
	NodeFlags, MasterFlags []string
}

// LoadMachines works like Load for a directory that declares machines. It never reads from a cluster.
func LoadMachines(dir string, o Options) (*Machines, object.Diagnostics) {
	o.CheckCluster = nil
	r := newRun(dir, o)
	r.expected = machinesDirectory
	r.load()
	diags := r.sortedDiagnostics()
	if diags.HasErrors() {
		return nil, diags
	}
	return &r.machines.result, diags
}

// Check returns the mistakes in a directory, whether it declares a stack or machines.
func Check(dir string, o Options) object.Diagnostics {
	r := newRun(dir, o)
	r.expected = anyDirectory
	r.load()
	return r.sortedDiagnostics()
}

// DeclaresMachines reports whether the files of a directory can be parsed and have a machines or machine block.
func DeclaresMachines(dir string) bool {
	sources, _ := sourcesOf(dir, dir, nil) // loading the directory reports the errors
	mentioned := slices.ContainsFunc(sources, func(s *syntax.Source) bool {
		text, _ := syntax.Text(s.Data, s.Name)
		return bytes.Contains(text, []byte("machine"))
	})
	if !mentioned { // most stacks need not be parsed twice
		return false
	}
	d := directory{bodies: newRun(dir, Options{}).read()}
	return d.firstMachineBlock() != nil
}

// directoryUse is what the caller of a run expects a directory to declare.
type directoryUse int

const (
	stackDirectory directoryUse = iota
	machinesDirectory
	anyDirectory
)

func isMachineBlock(kind string) bool { return kind == "machines" || kind == "machine" }

func (d *directory) firstMachineBlock() *syntax.Block {
	if found := d.blocks("machines", "machine"); len(found) > 0 {
		return found[0]
	}
	return nil
}

// firstStackBlock returns a block that only a stack or a module can have, or nil.
func (d *directory) firstStackBlock() *syntax.Block {
	for _, k := range d.blocks(blockNames()...) {
		shared := k.Kind == "variable" || k.Kind == "locals" || k.Kind == "berth"
		if !shared && !isMachineBlock(k.Kind) {
			return k
		}
	}
	return nil
}

func placeOfBlock(k *syntax.Block) string {
	return fmt.Sprintf("%s:%d", k.Body.Src.Name, k.Body.Src.Line(k.Head.Start))
}

// checkUse reports whether a directory declares what the caller expects. Otherwise machines would look like a stack
// without objects.
func (r *run) checkUse(bodies []syntax.Body) bool {
	d := directory{bodies: bodies}
	machine := d.firstMachineBlock()
	if machine == nil {
		if r.expected == machinesDirectory {
			r.general("No machines", "There is no machines or machine block in %q.", r.dir)
		}
		return r.expected != machinesDirectory
	}
	if k := d.firstStackBlock(); k != nil {
		r.wrong(k.Body.Src, k.Head, "Machines and a stack in one directory",
			"The %s block cannot share a directory with the %s block at %s, because a release must not need root on the servers. Give the machines their own directory, which can also have berth, variable and locals blocks.",
			k.Kind, machine.Kind, placeOfBlock(machine))
		return false
	}
	if r.expected == stackDirectory {
		r.wrong(machine.Body.Src, machine.Head, "Not a stack",
			"This directory declares machines, and this command needs a stack. Choose another directory with -C. To remove a machine, set roles = [] and run berth apply.")
		return false
	}
	r.machines = &machineSet{first: machine}
	return true
}

// machineSet has the machines and machine blocks of a directory.
type machineSet struct {
	first  *syntax.Block // for messages about the whole directory
	blocks []*syntax.Block
	result Machines
}

func (r *run) readMachineBlock(k *syntax.Block) {
	if r.machines == nil {
		r.wrong(k.Body.Src, k.Head, "Machines in a module", "Modules and resource types cannot have %s blocks. Move the block to a directory that declares only machines, and apply that directory.", k.Kind)
		return
	}
	if k.Kind == "machine" && !r.named(k, k.Kind) {
		return
	}
	if k.Kind == "machines" && len(k.Labels) > 0 {
		r.wrong(k.Body.Src, k.Head, "Superfluous name", "A machines block takes no name. To declare one server, write machine %q { … }.", k.Labels[0])
		return
	}
	for _, before := range r.machines.blocks {
		if slices.Equal(before.Labels, k.Labels) {
			r.duplicate(k, before, "a block "+addressOfBlock(k))
			return
		}
	}
	r.machines.blocks = append(r.machines.blocks, k)
}

func addressOfBlock(k *syntax.Block) string {
	return strings.Join(append([]string{k.Kind}, k.Labels...), ".")
}

// evaluateMachines runs after the variables and locals have their values. Nothing can refer to its blocks.
func (r *run) evaluateMachines(abs string) {
	for _, name := range []string{settingStack, settingNamespace, settingEnabled, settingProtect} {
		if a := r.setting(name); a != nil {
			r.wrong(r.settings.Body.Src, a.NameAt, "Setting of a stack", "This directory declares machines, so its berth block cannot set %s. Remove the line.", name)
		}
	}
	if len(r.home.blocks("machines")) == 0 {
		k := r.machines.first
		r.wrong(k.Body.Src, k.Head, "Missing machines block", "Choose the version of Berth that the machines run: machines { version = %q }.", r.exampleVersion())
	}
	result := &r.machines.result
	result.Cluster = r.cluster
	result.Source = object.Source{Directory: filepath.ToSlash(abs), Digest: r.digest()}
	taken := machineClaims{}
	for _, k := range r.machines.blocks {
		r.evaluateMachineBlock(k, taken)
	}
}

// maxMachines is far above the supported size of a cluster. It catches a wrong count.
const maxMachines = 10_000

func (r *run) evaluateMachineBlock(k *syntax.Block, taken machineClaims) {
	each, count := k.Body.Attr("for_each"), k.Body.Attr("count")
	n := &node{address: addressOfBlock(k), src: k.Body.Src}
	r.link(n, mentionsOf(&k.Body, nil, nil), rules{each: each != nil, count: count != nil})
	r.add(n.diags)
	if !r.checkMachineBody(k) || n.failed || n.hasFailedReference(r) {
		return
	}
	result := &r.machines.result
	ctx := r.context(&n.scope)
	work := &decode.Decoder{Address: n.address}
	d := machineDecoder{run: r, block: k, ctx: ctx, work: work}
	if k.Kind == "machines" {
		d.settings(result)
	} else {
		for _, rep := range expand(k, each, count, ctx, work) {
			if len(result.Machines) == maxMachines {
				d.fail("count", "Too many machines", "A directory can declare at most %d machines.", maxMachines)
			}
			if work.Diags.HasErrors() { // the other instances would repeat them
				break
			}
			d.ctx, work.Address = rep.context(ctx), n.address+rep.index
			result.Machines = append(result.Machines, d.machine(rep, taken))
		}
	}
	r.add(work.Diags)
	if r.expected == machinesDirectory && !r.diags.HasErrors() { // unknown roles must not look like none
		r.add(work.Unknown)
	}
}

var machineAttributes = map[string][]string{
	"machines": {"api_from", "network_access", "network_mode", "node_bits", "node_ports", "pods", "programs", "security_updates", "services", "version"},
	"machine":  {"advertise", "count", "enabled", "for_each", "host_key", "master_flags", "name", "node_flags", "roles", "ssh"},
}

// checkMachineBody reports whether all parts of a block are known.
func (r *run) checkMachineBody(k *syntax.Block) bool {
	before, known := len(r.diags), machineAttributes[k.Kind]
	for i := range k.Body.Attrs {
		if a := &k.Body.Attrs[i]; !slices.Contains(known, a.Name) {
			hint := diag.Hint(a.Name, known, "There are: "+strings.Join(known, ", ")+".")
			r.wrong(k.Body.Src, a.NameAt, "Unknown attribute", "A %s block has no attribute %q.%s", k.Kind, a.Name, hint)
		}
	}
	for i := range k.Body.Blocks {
		b := &k.Body.Blocks[i]
		r.wrong(k.Body.Src, b.Head, "Unknown block", "A %s block accepts only NAME = VALUE attributes, not the block %q.", k.Kind, b.Kind)
	}
	return len(r.diags) == before
}
