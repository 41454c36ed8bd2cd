package kubernetes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// pod is the translation of one pod template.
type pod struct {
	*converter
	*draft.Block
	w    *workload
	spec *input.Node

	fsGroup     int // -1 if there is none
	groups      []int
	volumes     map[string]*volume
	volumeNames draft.Names
	declared    []*draft.Block // the volumes that a container mounts
	portNames   draft.Names
	ports       map[containerPort]bool
	startTime   int // how many seconds the probes allow for a start
}

func (p *pod) translate() error {
	s, meta := p.spec, p.w.template.Get("metadata")
	p.Set("labels", p.podLabels(p.w))
	if p.w.kind != "Pod" {
		meta.Ignore("name", "namespace", "creationTimestamp")
		for _, l := range p.w.labels.Entries() {
			p.injected(p.Block, l)
		}
		p.Set("annotations", p.annotations(p.Block, meta.Get("annotations")))
	}
	p.Set("grace", seconds(s.Get("terminationGracePeriodSeconds").IntOr(30), 30))
	p.restartPolicy()
	p.namespaces()
	p.podSecurity()
	p.registrySecret()
	p.placement()
	p.findVolumes()

	if err := p.containers(); err != nil {
		return err
	}
	p.finishVolumes()
	slices.Sort(p.groups)
	var groups draft.List
	for _, g := range slices.Compact(p.groups) {
		groups = append(groups, draft.Int(g))
	}
	p.Set("groups", groups)
	s.Ignore("serviceAccount", "serviceAccountName", "automountServiceAccountToken", "enableServiceLinks", "os")
	return nil
}

// containers adds all containers. Each sidecar starts before the next container that is none.
func (p *pod) containers() error {
	var sidecars []*draft.Block
	for _, list := range [][2]string{{"initContainers", "init"}, {"containers", "container"}} {
		key, blockType := list[0], list[1]
		for _, n := range p.spec.Get(key).Items() {
			b, err := p.container(blockType, n)
			if err != nil {
				return err
			}
			if isSidecar := b.Type != blockType; isSidecar {
				sidecars = append(sidecars, b)
				continue
			}
			for _, sidecar := range sidecars {
				sidecar.Set("start_before", draft.Literal(b.Label))
			}
			sidecars = nil
		}
	}
	return nil
}

// subdomain returns the service below which the pods have their full names, or "" if the default is right.
func (p *pod) subdomain() string {
	name := p.spec.Get("subdomain").Text()
	switch {
	case p.w.kind == "StatefulSet":
		if name = p.w.spec.Get("serviceName").Text(); name == p.w.object.Name {
			return ""
		}
	case p.w.spec.Get("completionMode").Peek() == "Indexed":
		name = cmp.Or(name, p.w.object.Name) // for the host names JOB-INDEX
	}
	if s := p.services[id{"Service", p.w.namespace, name}]; s != nil {
		return s.Name
	}
	if name != "" && !object.IsName(name) {
		return draft.Name(name)
	}
	return name
}

func (p *pod) restartPolicy() {
	switch policy := p.spec.Get("restartPolicy"); {
	case p.w.object.Kind == object.KindJob: // the job decides about retries
		p.w.object.SetIf("retry_in_place", policy.OneOf("OnFailure"))
		policy.OneOf("Never")
	case policy.OneOf("Never"):
		p.Set("restart", draft.Text("never"))
	case policy.OneOf("OnFailure"):
		p.Set("restart", draft.Text("on_failure"))
	default:
		policy.OneOf("Always")
	}
}

// namespaces translates what the pod shares with its node, and its names.
func (p *pod) namespaces() {
	s := p.spec
	hostNetwork := s.Get("hostNetwork").True()
	p.SetIf("host_network", hostNetwork).SetIf("host_pid", s.Get("hostPID").True()).SetIf("share_pid", s.Get("shareProcessNamespace").True())
	if hostname := s.Get("hostname").Text(); !hostNetwork {
		p.Set("hostname", draft.Literal(hostname)).Set("subdomain", draft.Literal(p.subdomain()))
	}
	for _, key := range []string{"hostIPC", "setHostnameAsFQDN"} {
		s.Get(key).OneOf("false")
	}
	s.Get("hostUsers").OneOf("true")
	s.Get("dnsPolicy").OneOf("ClusterFirst", "ClusterFirstWithHostNet", "Default")
	if options := s.Get("dnsConfig", "options"); options != nil {
		p.Lost(p.Block, options, "The resolver options are left out: Berth sets its own, with ndots:3.")
	}
	if aliases := s.Get("hostAliases"); len(aliases.Items()) > 0 {
		p.Lost(p.Block, aliases, "hostAliases is not translated. Add the names to the DNS servers of the nodes.")
	}
}

// podSecurity translates the part of the pod's security context that does not belong to containers.
func (p *pod) podSecurity() {
	context := p.spec.Get("securityContext")
	if p.fsGroup = context.Get("fsGroup").IntOr(-1); p.fsGroup >= 0 {
		p.groups = append(p.groups, p.fsGroup)
	}
	for _, g := range context.Get("supplementalGroups").Items() {
		if id, ok := g.Int(); ok {
			p.groups = append(p.groups, id)
		}
	}
	var sysctls draft.Map
	for _, n := range context.Get("sysctls").Items() {
		sysctls = append(sysctls, draft.Pair{Key: strings.ReplaceAll(n.Get("name").Text(), "/", "."), Value: draft.Literal(n.Get("value").Text())})
	}
	p.Set("sysctls", sysctls)
	context.Ignore("fsGroupChangePolicy", "seLinuxChangePolicy")
	context.Get("supplementalGroupsPolicy").OneOf("Merge")
}

func (p *pod) registrySecret() {
	secrets := p.spec.Get("imagePullSecrets").Items()
	if len(secrets) == 0 {
		account := id{"ServiceAccount", p.w.namespace, p.spec.Get("serviceAccountName").Peek()}
		secrets = p.node(account).Get("imagePullSecrets").Items()
	}
	var names draft.List
	for _, n := range secrets {
		if x := p.content("Secret", p.w.namespace, n.Get("name"), false); x != nil {
			x.forRegistry = true
			names = append(names, x.Ref("name"))
		}
	}
	if len(names) == 1 {
		p.Set("registry_secret", names[0])
	} else if len(names) > 1 {
		p.Set("registry_secrets", names)
	}
}
