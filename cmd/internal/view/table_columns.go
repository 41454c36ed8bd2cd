package view

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

var name = column{title: "NAME", cell: func(o object.Object, _ time.Time) string { return o.Head().Name }}

var stackColumn = column{title: "STACK", cell: func(o object.Object, _ time.Time) string { return o.Head().Stack }}

// columnsOf returns the columns of a kind; workloads without their own get common ones.
func columnsOf(kind object.Kind) []column {
	if own, ok := columns[kind.Base()]; ok || !kind.HasPods() {
		return own
	}
	out := []column{col("READY", func(o object.Workload, _ time.Time) string {
		want, have := o.Pods()
		return fmt.Sprintf("%d/%d", have.Ready, want)
	})}
	if kind.Rolls() {
		out = append(out, rolloutColumns...)
	}
	out = append(out, stackColumn, wideCol("IMAGES", func(o object.Workload, _ time.Time) string { return images(o.Template()) }))
	if kind.Rolls() && !kind.PerNode() {
		out = append(out, autoscaleColumn)
	}
	return out
}

// rolloutColumns are the columns for workloads that roll.
var rolloutColumns = []column{
	rolloutColumn("UPDATED", func(r object.Rollout) string { return strconv.Itoa(r.Status.Updated) }),
	rolloutColumn("AVAILABLE", func(r object.Rollout) string { return strconv.Itoa(r.Status.Available) }),
	col("ROLLOUT", func(w object.Workload, _ time.Time) string {
		r, _ := w.Rollout()
		s := rolloutPhase(w)
		if *r.Paused && r.Status.Phase != object.RolloutPaused {
			s = strings.TrimSpace(s + " (paused)")
		}
		if r.Status.Reason != "" {
			s += " (" + r.Status.Reason + ")"
		}
		if hold := object.HoldOf(w); hold != nil {
			s += fmt.Sprintf(" (held at %d)", hold.Replicas)
		}
		return s
	}),
}

func rolloutColumn(title string, cell func(object.Rollout) string) column {
	return col(title, func(o object.Workload, _ time.Time) string {
		r, _ := o.Rollout()
		return cell(r)
	})
}

var columns = map[object.Kind][]column{
	object.KindPod: {
		col("READY", func(o *object.Pod, _ time.Time) string {
			n := 0
			for _, c := range o.Status.Containers {
				if isContainerReady(o, c) {
					n++
				}
			}
			total := len(o.Status.Containers)
			if o.Spec.Pod != nil {
				total = len(o.Spec.Pod.Containers)
			}
			return fmt.Sprintf("%d/%d", n, total)
		}),
		col("STATUS", func(o *object.Pod, _ time.Time) string { return PodStatus(o) }),
		col("RESTARTS", func(o *object.Pod, _ time.Time) string {
			n := 0
			for _, c := range o.Status.Containers {
				n += c.Restarts
			}
			return strconv.Itoa(n)
		}),
		col("NODE", func(o *object.Pod, _ time.Time) string { return o.Spec.Node }),
		col("ADDRESS", func(o *object.Pod, _ time.Time) string { return o.Status.Address }),
		wideCol("MESSAGE", func(o *object.Pod, _ time.Time) string { return o.Status.Message }),
	},
	object.KindReplicaSet: {
		col("READY", func(o *object.ReplicaSet, _ time.Time) string {
			return fmt.Sprintf("%d/%d", o.Status.Ready, o.Spec.Replicas)
		}),
		col("PODS", func(o *object.ReplicaSet, _ time.Time) string { return strconv.Itoa(o.Status.Total) }),
		col("OWNER", func(o *object.ReplicaSet, _ time.Time) string {
			if o.Owner.IsZero() {
				return ""
			}
			return o.Owner.Address()
		}),
		wideCol("IMAGES", func(o *object.ReplicaSet, _ time.Time) string { return images(&o.Spec.Pod) }),
	},
	object.KindJob:    jobColumns,
	object.KindBackup: backupColumns,
	object.KindService: {
		col("TYPE", func(o *object.Service, _ time.Time) string { return o.Spec.Type }),
		col("HOST", func(o *object.Service, _ time.Time) string { return o.Host() }),
		col("PORTS", func(o *object.Service, _ time.Time) string {
			var parts []string
			for _, x := range o.Spec.Ports {
				parts = append(parts, fmt.Sprintf("%s:%d/%s", x.Name, x.Port, x.Protocol))
			}
			if o.Spec.AllPorts {
				parts = append(parts, "all")
			}
			return strings.Join(parts, ",")
		}),
		wideCol("SELECTOR", func(o *object.Service, _ time.Time) string { return phrase.Labels(o.Spec.Selector) }),
	},
	object.KindEndpoints: {
		col("READY", func(o *object.Endpoints, _ time.Time) string {
			return strconv.Itoa(len(o.Spec.Ready) - o.Spec.CountUnready())
		}),
		col("NOT READY", func(o *object.Endpoints, _ time.Time) string {
			return strconv.Itoa(len(o.Spec.NotReady) + o.Spec.CountUnready())
		}),
		col("ADDRESSES", func(o *object.Endpoints, _ time.Time) string {
			var parts []string
			for _, x := range o.Spec.Ready {
				parts = append(parts, x.Address)
			}
			return phrase.Names(parts)
		}),
	},
	object.KindIngress: {
		col("HOST", func(o *object.Ingress, _ time.Time) string {
			if o.Spec.Host == "" && len(o.Spec.Paths) > 0 {
				return "any other"
			}
			return o.Spec.Host
		}),
		col("TLS", func(o *object.Ingress, _ time.Time) string {
			switch t := o.Spec.TLS; {
			case t == nil:
				return ""
			case t.ACME != nil:
				return cmp.Or(o.Status.Certificate.Wildcard, "acme")
			default:
				return t.Secret
			}
		}),
		col("PATHS", func(o *object.Ingress, _ time.Time) string {
			var parts []string
			for i := range o.Spec.Paths {
				parts = append(parts, leads(&o.Spec.Paths[i]))
			}
			for _, p := range o.Spec.Ports {
				parts = append(parts, fmt.Sprintf("%d/%s -> %s", p.Port, p.Protocol, p.Service))
			}
			return strings.Join(parts, ", ")
		}),
		col("ADDRESSES", servedAt),
		col("LACKS", ingressLacks),
	},
	object.KindImageRecord: {
		col("IMPORTED AS", imported(func(i *object.ImageImport) string { return cmp.Or(strings.Join(i.Tags, ","), i.Repository+" (no tag)") })),
		col("PLATFORMS", func(o *object.ImageRecord, _ time.Time) string { return strings.Join(o.Spec.Config.Platforms, ",") }),
		col("SIZE", imported(func(i *object.ImageImport) string { return i.Size().Human() })),
		col("COPIES", imageCopies),
	},
	object.KindHostRecord: {
		col("HOST", func(o *object.HostRecord, _ time.Time) string { return o.Spec.Host }),
	},
	object.KindACMECertificate: {
		col("HOST", func(o *object.ACMECertificate, _ time.Time) string { return o.Spec.Host }),
		col("DIRECTORY", func(o *object.ACMECertificate, _ time.Time) string { return o.Spec.Directory }),
	},
	object.KindNetworkPolicy: {
		col("PODS", func(o *object.NetworkPolicy, _ time.Time) string {
			if len(o.Spec.Selector) == 0 {
				return "all"
			}
			return phrase.Labels(o.Spec.Selector)
		}),
		col("ISOLATES", func(o *object.NetworkPolicy, _ time.Time) string {
			var parts []string
			for _, d := range []string{"ingress", "egress"} {
				if o.Spec.Isolates(d) {
					parts = append(parts, d)
				}
			}
			return strings.Join(parts, ",")
		}),
		col("RULES", func(o *object.NetworkPolicy, _ time.Time) string {
			return fmt.Sprintf("%d in, %d out", len(o.Spec.Ingress), len(o.Spec.Egress))
		}),
	},
	object.KindNotification: {
		col("FORMAT", func(o *object.Notification, _ time.Time) string { return o.Spec.Format }),
		col("NAMESPACES", func(o *object.Notification, _ time.Time) string {
			return cmp.Or(strings.Join(o.Spec.Namespaces, ","), "all")
		}),
		col("LAST MESSAGE", func(o *object.Notification, now time.Time) string { return phrase.Age(o.Status.Sent, now) }),
		col("PROBLEM", func(o *object.Notification, _ time.Time) string { return monitor.DeliveryFailure(o) }),
	},
	object.KindFreeze: {
		col("NAMESPACES", func(o *object.Freeze, _ time.Time) string {
			if len(o.Spec.Namespaces) == 0 {
				return "all"
			}
			return strings.Join(o.Spec.Namespaces, ",")
		}),
		col("FROM", func(o *object.Freeze, _ time.Time) string { return o.Spec.From }),
		col("TO", func(o *object.Freeze, _ time.Time) string { return o.Spec.To }),
		col("ZONE", func(o *object.Freeze, _ time.Time) string { return o.Spec.TimeZone }),
		col("HOLDS UNTIL", func(o *object.Freeze, now time.Time) string {
			if until, ok := o.Spec.Until(now); ok {
				return until.Format("Mon 2006-01-02 15:04 MST")
			}
			return "-"
		}),
	},
	object.KindScheduling: {
		col("NAMESPACES", func(o *object.Scheduling, _ time.Time) string {
			if o.Name == object.DefaultScheduling {
				return "all others"
			}
			return strings.Join(o.Spec.Namespaces, ",")
		}),
		col("ALGORITHM", func(o *object.Scheduling, _ time.Time) string { return o.Spec.Algorithm }),
	},
	object.KindGrant: {
		col("TO", func(o *object.Grant, _ time.Time) string { return strings.Join(o.Spec.To, ",") }),
		col("MAY", func(o *object.Grant, _ time.Time) string { return o.Spec.May }),
		col("NAMESPACES", func(o *object.Grant, _ time.Time) string { return strings.Join(o.Spec.Namespaces, ",") }),
		col("UNTIL", func(o *object.Grant, _ time.Time) string { return o.Spec.Until }),
	},
	object.KindResource: {stackColumn},
	object.KindResourceType: {
		col("SOURCE", func(o *object.ResourceType, _ time.Time) string { return o.Spec.Source }),
		col("CONTROLLER", func(o *object.ResourceType, now time.Time) string {
			if since := o.Status.Unattended; !since.IsZero() {
				return o.Spec.Controller + " (absent for " + phrase.Age(since, now) + ")"
			}
			return o.Spec.Controller
		}),
		stackColumn,
		wideCol("CONTROLS", func(o *object.ResourceType, _ time.Time) string { return strings.Join(o.Spec.Controls, ",") }),
	},
	object.KindIdentityProvider: {
		col("ISSUER", func(o *object.IdentityProvider, _ time.Time) string { return o.Spec.Issuer }),
		col("AUDIENCE", func(o *object.IdentityProvider, _ time.Time) string { return o.Spec.Audience }),
		col("LOGINS", func(o *object.IdentityProvider, _ time.Time) string {
			var parts []string
			for _, l := range o.Spec.Logins {
				parts = append(parts, l.Name+" ("+l.Role+")")
			}
			return strings.Join(parts, ", ")
		}),
	},
	object.KindNetwork: {
		col("MODE", func(o *object.Network, _ time.Time) string { return o.Spec.Mode }),
		col("PODS", func(o *object.Network, _ time.Time) string {
			if o.Spec.NodeBits == 0 {
				return o.Spec.Pods
			}
			return fmt.Sprintf("%s, /%d each", o.Spec.Pods, o.Spec.NodeBits)
		}),
		col("SERVICES", func(o *object.Network, _ time.Time) string { return o.Spec.Services }),
		col("NODE PORTS", func(o *object.Network, _ time.Time) string { return o.Spec.NodePorts }),
		wideCol("ACCESS", func(o *object.Network, _ time.Time) string { return networkAccess(o) }),
		wideCol("HELD", func(o *object.Network, _ time.Time) string { return strconv.Itoa(len(o.Status.Held)) }),
	},
	object.KindConfigMap: {
		col("KEYS", func(o *object.ConfigMap, _ time.Time) string {
			return strconv.Itoa(len(o.Spec.Data) + len(o.Spec.BinaryData))
		}),
		col("RELOAD", func(o *object.ConfigMap, _ time.Time) string { return o.Spec.Reload }),
		stackColumn,
	},
	object.KindSecret: {
		col("KEYS", func(o *object.Secret, _ time.Time) string {
			return strconv.Itoa(len(o.Spec.Data) + len(o.Spec.BinaryData))
		}),
		col("RELOAD", func(o *object.Secret, _ time.Time) string { return o.Spec.Reload }),
		stackColumn,
	},
	object.KindNamespace: {
		col("QUOTA", func(o *object.Namespace, _ time.Time) string {
			q := o.Spec.Quota
			if q == nil {
				return ""
			}
			var parts []string
			if q.CPU > 0 {
				parts = append(parts, "cpu "+q.CPU.String())
			}
			if q.Memory > 0 {
				parts = append(parts, "memory "+q.Memory.String())
			}
			if q.Storage > 0 {
				parts = append(parts, "storage "+q.Storage.String())
			}
			if q.Pods > 0 {
				parts = append(parts, phrase.Plural(q.Pods, "pod"))
			}
			for _, key := range slices.Sorted(maps.Keys(q.DeviceLimits())) {
				parts = append(parts, key+" "+strconv.Itoa(q.DeviceLimits()[key]))
			}
			if q.NodePorts != nil {
				parts = append(parts, phrase.Plural(*q.NodePorts, "node port"))
			}
			return strings.Join(parts, ", ")
		}),
	},
	object.KindVolume: {
		col("SIZE", func(o *object.PersistentVolume, _ time.Time) string { return o.Spec.Size.Human() }),
		col("USED", func(o *object.PersistentVolume, _ time.Time) string { return volumeUsed(o) }),
		col("NODE", func(o *object.PersistentVolume, _ time.Time) string { return o.Spec.Node }),
		col("OF", func(o *object.PersistentVolume, _ time.Time) string { return volumeOf(o) }),
		col("STATE", func(o *object.PersistentVolume, _ time.Time) string { return volumeState(o) }),
		wideCol("CLASS", func(o *object.PersistentVolume, _ time.Time) string { return object.ClassName(o.Spec.Class) }),
		wideCol("WRITER", func(o *object.PersistentVolume, _ time.Time) string { return o.Spec.Writer.Pod }),
	},
	object.KindNode: {
		col("STATUS", func(o *object.Node, _ time.Time) string {
			s := string(o.Status.Condition)
			if monitor.Silent(o) {
				s += ", silent"
			}
			if o.Spec.Drain {
				s += ", draining"
			} else if o.Spec.Unschedulable {
				s += ", cordoned"
			}
			if monitor.NetworkProblem(o) != "" {
				s += ", network problem"
			}
			return s
		}),
		col("ZONE", func(o *object.Node, _ time.Time) string { return o.Labels["zone"] }),
		col("CPU", func(o *object.Node, _ time.Time) string { return o.Status.CPU.String() }),
		col("MEMORY", func(o *object.Node, _ time.Time) string { return o.Status.Memory.Human() }),
		col("ADDRESS", func(o *object.Node, _ time.Time) string { return o.Status.Address }),
		col("VERSION", func(o *object.Node, _ time.Time) string { return o.Status.Version }),
		wideCol("LABELS", func(o *object.Node, _ time.Time) string { return phrase.Labels(o.Labels) }),
		wideCol("TAINTS", func(o *object.Node, _ time.Time) string {
			var parts []string
			for _, t := range o.Spec.Taints {
				parts = append(parts, t.Key+"="+t.Value+":"+t.Effect)
			}
			return strings.Join(parts, ",")
		}),
		wideCol("NETWORK", func(o *object.Node, _ time.Time) string { return nodeNetwork(o) }),
		wideCol("MESSAGE", func(o *object.Node, _ time.Time) string { return o.Status.Message }),
	},
	object.KindStack: {
		col("REVISION", func(o *object.Stack, _ time.Time) string { return strconv.Itoa(o.Spec.Revision) }),
		col("HEALTHY", func(o *object.Stack, _ time.Time) string { return strconv.Itoa(o.Status.Healthy) }),
		col("CHANGED", func(o *object.Stack, now time.Time) string { return phrase.Age(o.ChangedAt, now) }),
		col("BY", func(o *object.Stack, _ time.Time) string { return o.ChangedBy }),
		col("STATE", func(o *object.Stack, _ time.Time) string { return stackState(o, nil) }),
	},
	object.KindRevision: revisionColumns,
	object.KindEvent: {
		col("LAST", func(o *object.Event, now time.Time) string { return phrase.Age(o.Spec.Last, now) }),
		col("LEVEL", func(o *object.Event, _ time.Time) string { return o.Spec.Level }),
		col("REASON", func(o *object.Event, _ time.Time) string { return o.Spec.Reason }),
		col("ABOUT", func(o *object.Event, _ time.Time) string { return o.Spec.About.Address() }),
		col("COUNT", func(o *object.Event, _ time.Time) string { return strconv.Itoa(o.Spec.Count) }),
		col("MESSAGE", func(o *object.Event, _ time.Time) string { return o.Spec.Message }),
	},
	object.KindToken: {
		col("ROLE", func(o *object.Token, _ time.Time) string { return string(o.Spec.Role) }),
		col("USES LEFT", func(o *object.Token, _ time.Time) string {
			switch {
			case o.Spec.Uses == 0:
				return "any"
			case o.Spec.Uses < 0:
				return "0"
			}
			return strconv.Itoa(o.Spec.Uses)
		}),
		col("EXPIRES", func(o *object.Token, now time.Time) string { return expiry(o.Spec.Expires, now) }),
		col("FOR", func(o *object.Token, _ time.Time) string { // as in grants
			if o.Spec.Namespace != "" {
				return "token/" + o.Spec.Namespace + "/" + o.Spec.Name
			}
			return o.Spec.Name
		}),
		col("COMMENT", func(o *object.Token, _ time.Time) string { return o.Spec.Comment }),
	},
	object.KindCertificate: {
		col("HOLDER", func(o *object.Certificate, _ time.Time) string { return o.Spec.Holder }),
		col("ROLE", func(o *object.Certificate, _ time.Time) string { return string(o.Spec.Role) }),
		col("EXPIRES", func(o *object.Certificate, now time.Time) string {
			if !o.Spec.Revoked.IsZero() {
				return "revoked"
			}
			return expiry(o.Spec.Expires, now)
		}),
		wideCol("BY", func(o *object.Certificate, _ time.Time) string { return o.Spec.By }),
		wideCol("COMMENT", func(o *object.Certificate, _ time.Time) string { return o.Spec.Comment }),
	},
	object.KindImagePull: {
		col("FOR", func(o *object.ImagePull, _ time.Time) string { return o.Spec.For.Address() }),
		col("NODE", func(o *object.ImagePull, _ time.Time) string { return o.Spec.Node }),
		col("STATUS", func(o *object.ImagePull, _ time.Time) string {
			if o.Status.Done {
				return "done"
			}
			return cmp.Or(o.Status.Message, "requested")
		}),
	},
	object.KindOperationPlan: {
		col("PODS", func(o *object.OperationPlan, _ time.Time) string { return strconv.Itoa(len(o.Spec.Nodes)) }),
		col("EXPIRES", func(o *object.OperationPlan, now time.Time) string { return expiry(o.Spec.Until, now) }),
	},
	object.KindUptime: {
		col("OUTAGES", func(o *object.Uptime, _ time.Time) string { return strconv.Itoa(len(o.Spec.Outages)) }),
		col("LAST", func(o *object.Uptime, now time.Time) string {
			n := len(o.Spec.Outages)
			switch {
			case n == 0:
				return "-"
			case o.Down():
				return "for " + phrase.Duration(now.Sub(o.Spec.Outages[n-1].From))
			}
			last := o.Spec.Outages[n-1]
			return fmt.Sprintf("%s, until %s ago", phrase.Duration(last.Until.Sub(last.From)), phrase.Duration(now.Sub(last.Until)))
		}),
	},
	object.KindTemplate: {col("IMAGES", func(o *object.Template, _ time.Time) string { return images(&o.Spec) })},
	object.KindContent:  {col("OF", func(o *object.Content, _ time.Time) string { return o.Spec.Of.Address() })},
}

// expiry returns when credentials expire, for a column.
func expiry(at, now time.Time) string {
	if !at.After(now) {
		return "expired"
	}
	return "in " + phrase.Duration(at.Sub(now))
}

// PodStatus returns the state of a pod for tables.
func PodStatus(o *object.Pod) string {
	s := string(o.Status.Phase)
	switch {
	case s == "":
		s = string(object.PodPending)
	case o.Spec.Stop && !o.Terminal():
		return string(object.PodStopping)
	case o.Status.Outcome != "" && !o.Terminal():
		s = string(o.Status.Outcome)
	}
	if o.Status.Reason != "" {
		s += " (" + o.Status.Reason + ")"
	} else if d := o.Status.Download; d != nil && d.Total > 0 {
		s += fmt.Sprintf(" (image %d%%)", 100*d.Done/d.Total)
	} else if d != nil {
		s += " (waits for image)"
	}
	return s
}

// leads returns a path with its destination.
func leads(p *object.IngressPath) string {
	s := p.Path
	if p.Match == "exact" {
		s = "=" + s
	}
	s += " -> "
	if p.Redirect != nil {
		return s + p.Redirect.To
	}
	if p.Response != nil {
		return s + "status " + strconv.Itoa(p.Response.Status)
	}
	if p.Service != "" {
		return s + p.Service
	}
	var parts []string
	for _, b := range p.Backends {
		parts = append(parts, fmt.Sprintf("%s %d", b.Service, b.Weight))
	}
	return s + strings.Join(parts, " : ")
}

func images(t *object.PodTemplate) string {
	var parts []string
	for _, c := range t.Containers {
		parts = append(parts, c.Image)
	}
	return strings.Join(parts, ",")
}

// imageCopies lists the nodes that keep an imported or pulled image.
func imageCopies(o *object.ImageRecord, _ time.Time) string {
	var nodes []string
	if o.Spec.Import != nil {
		nodes = append(nodes, o.Spec.Import.Nodes...)
	}
	for _, p := range o.Spec.Pulled {
		nodes = append(nodes, p.Content.Nodes...)
	}
	slices.Sort(nodes)
	return strings.Join(slices.Compact(nodes), ",")
}

// imported returns a cell that is empty for an image from a registry.
func imported(cell func(*object.ImageImport) string) func(*object.ImageRecord, time.Time) string {
	return func(o *object.ImageRecord, _ time.Time) string {
		if o.Spec.Import == nil {
			return ""
		}
		return cell(o.Spec.Import)
	}
}
