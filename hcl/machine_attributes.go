package hcl

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"golang.org/x/crypto/ssh"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

var (
	exactVersion = regexp.MustCompile(`^v?\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$`)
	hostname     = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\w[\w.-]{0,252}$`)
	})
	longFlag     = regexp.MustCompile(`^--[a-z][a-z0-9-]*(=[A-Za-z0-9@%+=:,./_\[\]-]*)?$`)
	machineRoles = []string{"master", "node", "ingress"}
)

// machineDecoder evaluates the attributes of a machines block, or of one instance of a machine block. Its methods return
// zero values for attributes that are absent, null, unknown or invalid, and record the last two cases in work.
type machineDecoder struct {
	run   *run
	block *syntax.Block
	ctx   *hcl.EvalContext
	work  *decode.Decoder
}

// fail reports an error at an attribute, or at the block if that lacks the attribute.
func (d machineDecoder) fail(attribute, summary, detail string, args ...any) {
	at := d.block.Head
	if a := d.block.Body.Attr(attribute); a != nil {
		at = a.ExprAt
	}
	d.work.Fail(d.block.Body.Src, at, decode.PathTo(attribute), summary, detail, args...)
}

// isBad reports whether an attribute was unknown or invalid.
func (d machineDecoder) isBad(attribute string) bool { return slices.Contains(d.work.Bad, attribute) }

// missing reports a required attribute that is absent, null or empty.
func (d machineDecoder) missing(attribute, example string) {
	if !d.isBad(attribute) {
		d.fail(attribute, "Missing "+attribute, "%s needs a value for %s, such as %[2]s = %s.", d.work.Address, attribute, example)
	}
}

func (d machineDecoder) value(attribute string, t cty.Type) (cty.Value, bool) {
	src, a := d.block.Body.Src, d.block.Body.Attr(attribute)
	if a == nil {
		return cty.NilVal, false
	}
	v, ok := d.work.Eval(src, a, d.ctx, decode.PathTo(attribute))
	if !ok {
		return cty.NilVal, false
	}
	v, marks := v.UnmarkDeep()
	confidential := mark.ContainsCiphertext(v) || mark.IsSensitive(marks)
	v, err := convert.Convert(v, t)
	switch {
	case confidential:
		d.fail(attribute, "Sensitive "+attribute, "%s is shown in plans and cannot depend on a sensitive or encrypted value. If the value is not a secret, pass it through nonsensitive().", attribute)
	case err != nil:
		d.fail(attribute, "Invalid "+attribute, "%s must be a %s.", attribute, t.FriendlyName())
	case !v.IsWhollyKnown():
		d.work.NotKnown(src, a.ExprAt, decode.PathTo(attribute))
	default:
		return v, !v.IsNull()
	}
	return cty.NilVal, false
}

func (d machineDecoder) text(attribute string) string {
	if v, ok := d.value(attribute, cty.String); ok {
		return v.AsString()
	}
	return ""
}

// list returns a slice that is not nil for an empty list.
func (d machineDecoder) list(attribute string) []string {
	v, ok := d.value(attribute, cty.List(cty.String))
	if !ok {
		return nil
	}
	out := []string{}
	for _, element := range v.AsValueSlice() {
		if element.IsNull() {
			d.fail(attribute, "Invalid "+attribute, "The elements of %s cannot be null.", attribute)
			return nil
		}
		out = append(out, element.AsString())
	}
	return out
}

func (r *run) exampleVersion() string { return cmp.Or(r.opts.Version, "1.2.3") }

// settings decodes the machines block.
func (d machineDecoder) settings(m *Machines) {
	m.Range = rangeAt(d.block.Body.Src.Range(d.block.Head))
	version := d.text("version")
	if version == "" {
		d.missing("version", strconv.Quote(d.run.exampleVersion()))
	} else if !exactVersion.MatchString(version) {
		d.fail("version", "Invalid version", "%.80q is not an exact version such as %q.", version, d.run.exampleVersion())
	}
	m.Version = strings.TrimPrefix(version, "v")
	m.Programs = d.text("programs")
	if m.Programs != "" && !strings.Contains(m.Programs, "://") {
		m.Programs = pathFrom(d.run.lib.root, m.Programs)
	}
	m.FoundingFlags = d.foundingFlags()
	m.APIFrom = d.ranges("api_from")
	if v, ok := d.value("security_updates", cty.Bool); ok {
		m.SecurityUpdates = v.True()
	}
}

// ranges decodes IP addresses and CIDR ranges. Like list, it returns a slice that is not nil for an empty list.
func (d machineDecoder) ranges(attribute string) []netip.Prefix {
	const most = 1000 // each becomes rules that packets pass one by one
	texts := d.list(attribute)
	if len(texts) > most {
		d.fail(attribute, "Invalid "+attribute, "%s can have at most %d elements. Use larger ranges.", attribute, most)
		return nil
	}
	if texts == nil {
		return nil
	}
	ranges := []netip.Prefix{}
	for _, text := range texts {
		r, _ := netip.ParsePrefix(text)
		if address, err := netip.ParseAddr(text); err == nil {
			r = netip.PrefixFrom(address, address.BitLen())
		}
		if !r.IsValid() || r.Addr().Is4In6() {
			d.fail(attribute, "Invalid "+attribute, `%.80q is not an IP address or a CIDR range such as "192.0.2.0/24".`, text)
			return nil
		}
		ranges = append(ranges, r.Masked())
	}
	return ranges
}

// foundingFlags validates the network of a new cluster, and returns the flags that create it.
func (d machineDecoder) foundingFlags() (flags []string) {
	read := func(attribute string) string {
		value := d.text(attribute)
		if value != "" {
			flags = append(flags, "--"+strings.ReplaceAll(attribute, "_", "-")+"="+value)
		}
		return value
	}
	network := object.NetworkSpec{
		Pods:      read("pods"),
		Services:  read("services"),
		NodePorts: read("node_ports"),
		Mode:      read("network_mode"),
		Access:    read("network_access"),
	}
	if text := read("node_bits"); text != "" {
		bits, err := strconv.Atoi(text)
		if err != nil || bits < 1 {
			d.fail("node_bits", "Invalid node_bits", "node_bits must be a prefix length such as 24.")
		}
		network.NodeBits = bits
	}
	if len(d.work.Bad) > 0 {
		return nil
	}
	var invalid *object.Error
	if _, err := object.FoundNetwork(network); errors.As(err, &invalid) {
		for _, problem := range invalid.Diagnostics {
			attribute := problem.Path
			if attribute == "mode" || attribute == "access" {
				attribute = "network_" + attribute
			}
			d.fail(attribute, problem.Summary, "%s", problem.Detail)
		}
	}
	return flags
}

// machine decodes one instance of a machine block.
func (d machineDecoder) machine(rep repetition, taken machineClaims) Machine {
	roles := d.roles()
	m := Machine{
		Address:     d.work.Address,
		Range:       rangeAt(d.block.Body.Src.Range(d.block.Head)),
		Name:        d.name(rep),
		SSH:         d.text("ssh"),
		Advertise:   d.advertise(),
		HostKey:     d.hostKey(),
		Master:      slices.Contains(roles, "master"),
		Node:        slices.Contains(roles, "node"),
		Ingress:     slices.Contains(roles, "ingress"),
		NodeFlags:   d.flags("node_flags"),
		MasterFlags: d.flags("master_flags"),
	}
	d.claim(taken, "name", m.Name)
	d.claim(taken, "ssh", d.endpoint(m.SSH))
	d.claim(taken, "advertise", m.Advertise)
	return m
}

// machineClaims has the values that must be unique, with the address and place of the machine that uses each.
type machineClaims map[machineClaim]string

type machineClaim struct{ attribute, value string }

func (d machineDecoder) claim(taken machineClaims, attribute, value string) {
	if value == "" || d.isBad(attribute) {
		return
	}
	key := machineClaim{attribute, strings.ToLower(value)}
	if other, found := taken[key]; found {
		d.fail(attribute, "Duplicate machine", "%s and %s both have %q in %s. Each machine needs its own value.", d.work.Address, other, value, attribute)
		return
	}
	taken[key] = d.work.Address + " (" + placeOfBlock(d.block) + ")"
}

func (d machineDecoder) name(rep repetition) string {
	name := d.block.Labels[0] + rep.suffix
	if v, ok := d.value("name", cty.String); ok {
		name = v.AsString()
	}
	if !d.isBad("name") && !object.IsName(name) {
		d.fail("name", "Invalid name", "%.80q cannot be the name of a machine. Set name to at most 63 lower-case letters, digits and hyphens.", name)
	}
	if name == "all" || name == "needed" {
		d.fail("name", "Reserved name", "A machine cannot be named %q, because --reboot %[1]s has another meaning.", name)
	}
	return name
}

// endpoint validates an SSH destination, and returns its host with any port other than the default.
func (d machineDecoder) endpoint(destination string) string {
	if destination == "" {
		d.missing("ssh", `"ops@192.0.2.10"`)
		return ""
	}
	_, host, port, err := openssh.Host{Destination: destination}.Split()
	if err != nil {
		d.fail("ssh", "Invalid ssh", "%s", detailOf(err))
		return ""
	}
	if port == "" || port == "22" {
		return host
	}
	return net.JoinHostPort(host, port)
}

func (d machineDecoder) advertise() string {
	host := d.text("advertise")
	valid := host == "" || hostname().MatchString(host)
	if address, err := netip.ParseAddr(host); err == nil {
		valid = !address.IsUnspecified() && address.Zone() == ""
	}
	if !valid {
		d.fail("advertise", "Invalid advertise", "%.80q is not the hostname or IP address of a machine. Write it without a port or prefix length.", host)
	}
	return host
}

// hostKey accepts the content of a .pub file, or one line of ssh-keyscan. An empty string is an error, since it would
// silently pin nothing.
func (d machineDecoder) hostKey() string {
	v, ok := d.value("host_key", cty.String)
	if !ok {
		return ""
	}
	key, _, _, rest, err := ssh.ParseAuthorizedKey([]byte(strings.TrimSpace(v.AsString())))
	if err != nil || len(rest) > 0 {
		d.fail("host_key", "Invalid host_key", "host_key must be one public key such as \"ssh-ed25519 AAAA…\", not a fingerprint. The machine has it in /etc/ssh/ssh_host_ed25519_key.pub.")
		return ""
	}
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

// roles has no default, so that only an explicit empty list removes a machine.
func (d machineDecoder) roles() []string {
	roles := d.list("roles")
	if roles == nil {
		d.missing("roles", `["master", "node", "ingress"]`)
	}
	for _, role := range roles {
		if !slices.Contains(machineRoles, role) {
			d.fail("roles", "Invalid roles", "There is no role %.80q.%s", role, diag.Hint(role, machineRoles, "The roles are master, node and ingress."))
			return nil
		}
	}
	if slices.Contains(roles, "ingress") && !slices.Contains(roles, "node") {
		d.fail("roles", "Invalid roles", "Only a node can serve ingresses. Add the role \"node\", or remove \"ingress\".")
	}
	return roles
}

func (d machineDecoder) flags(attribute string) []string {
	flags := d.list(attribute)
	for _, flag := range flags {
		if !longFlag.MatchString(flag) {
			d.fail(attribute, "Invalid "+attribute, "%.80q is not a flag. Write each element as \"--NAME\" or \"--NAME=VALUE\". A value can have letters, digits and . , : / @ _ - + = %% [ ].", flag)
			return nil
		}
	}
	return flags
}
