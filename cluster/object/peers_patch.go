package object

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
)

// WatchPeers is the operation of a line that has a PeersPatch. Only nodes of format 4 or later get it, in a
// watch with the parameter network=true.
const WatchPeers WatchOp = "peers"

// PeersPatch changes a list of addresses that several PolicyRules have in common.
type PeersPatch struct {
	Policies map[string][]string `json:"policies"`       // the names of the rules, by namespace
	List     int                 `json:"list,omitempty"` // the position among the lists of PolicyRules.Editable
	Base     string              `json:"base"`           // the PeersDigest of the list that it applies to
	Edits    []PeersEdit         `json:"edits"`
}

// PeersEdit keeps the next addresses of a list, drops those after them, and adds others in their place.
type PeersEdit struct {
	Keep int      `json:"keep,omitempty"`
	Drop int      `json:"drop,omitempty"`
	Add  []string `json:"add,omitempty"`
}

// PeersDigest identifies a list of addresses.
func PeersDigest(list []string) string {
	sum := sha256.Sum256([]byte(strings.Join(list, ",")))
	return hex.EncodeToString(sum[:12])
}

// Editable returns a copy of the rules, and pointers through which its lists of addresses can be replaced. The
// copy has only the metadata that identifies the object. In particular, it has no version.
func (o *PolicyRules) Editable() (c *PolicyRules, lists []*[]string) {
	c = &PolicyRules{Meta: Meta{Kind: o.Kind, Namespace: o.Namespace, Name: o.Name, Created: o.Created}, Spec: o.Spec}
	for _, set := range []**PolicyRuleSet{&c.Spec.Ingress, &c.Spec.Egress} {
		if *set == nil {
			continue
		}
		*set = &PolicyRuleSet{Rules: slices.Clone((*set).Rules)}
		for i := range (*set).Rules {
			r := &(*set).Rules[i]
			r.Ports, lists = slices.Clone(r.Ports), append(lists, &r.Peers)
			for j := range r.Ports {
				lists = append(lists, &r.Ports[j].Addresses)
			}
		}
	}
	return c, lists
}

// Apply returns patched copies of the rules, which share the new list. It returns CodeGone if find returns nil
// or rules that the patch is not meant for.
func (p *PeersPatch) Apply(find func(Ref) *PolicyRules) (patched []*PolicyRules, err error) {
	var before, after []string
	for namespace, names := range p.Policies {
		for _, name := range names {
			ref := Ref{Kind: KindPolicyRules, Namespace: namespace, Name: name}
			var lists []*[]string
			rules := find(ref)
			if rules != nil {
				rules, lists = rules.Editable()
			}
			ok := p.List >= 0 && p.List < len(lists)
			if ok && len(patched) == 0 {
				before = *lists[p.List]
				after, ok = p.edit(before)
			}
			if !ok || !slices.Equal(*lists[p.List], before) {
				return nil, Errorf(CodeGone, ref, "has changed from a version that this node does not have")
			}
			*lists[p.List], patched = after, append(patched, rules)
		}
	}
	return patched, nil
}

func (p *PeersPatch) edit(list []string) (after []string, ok bool) {
	if PeersDigest(list) != p.Base {
		return nil, false
	}
	for _, e := range p.Edits {
		if e.Keep < 0 || e.Drop < 0 || e.Drop > len(list)-e.Keep {
			return nil, false
		}
		after = append(append(after, list[:e.Keep]...), e.Add...)
		list = list[e.Keep+e.Drop:]
	}
	return slices.Clip(append(after, list...)), true
}
