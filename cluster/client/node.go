package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Reveal returns a content in plain, for a pod of this node that reads it.
func (c *Client) Reveal(ctx context.Context, namespace, name string) (object.Revealed, error) {
	var out object.Revealed
	err := c.exchange(ctx, http.MethodGet, "/v1/contents/"+namespace+"/"+name+"/reveal", nil, nil, &out)
	return out, err
}

// Content returns the texts of a content, for a pod of this node that reads it; Reveal returns its
// binary data as well.
func (c *Client) Content(ctx context.Context, namespace, name string) (map[string]string, error) {
	out, err := c.Reveal(ctx, namespace, name)
	return out.Data, err
}

// RegistryLogin returns the current value of a registry secret, for a node that pulls images with it.
func (c *Client) RegistryLogin(ctx context.Context, namespace, secret string) (object.RegistryLogin, error) {
	var out object.RegistryLogin
	err := c.exchange(ctx, http.MethodGet, "/v1/logins/"+namespace+"/"+secret+"/reveal", nil, nil, &out)
	return out, err
}

// IngressSecrets returns the plain secrets of an ingress, for a node that serves ingresses.
func (c *Client) IngressSecrets(ctx context.Context, namespace, name string) (object.IngressSecrets, error) {
	var out object.IngressSecrets
	err := c.exchange(ctx, http.MethodGet, "/v1/namespaces/"+namespace+"/ingresses/"+name+"/secrets", nil, nil, &out)
	return out, err
}

// WatchPods watches the pods bound to a node, with their templates. Unlike Watch it does not
// reconnect: it returns the error that ended it, so that the caller knows for how long it has been
// without masters. With since 0 it begins with the existing pods, then WatchSynced. It returns
// CodeGone if since is too old: begin again with 0.
//
// The Index of each event is one from which the watch can be resumed: it stays behind until all
// events of an entry have arrived, and is 0 until WatchSynced.
func (c *Client) WatchPods(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error {
	return c.watchOnce(ctx, WatchOptions{Kinds: []object.Kind{object.KindPod}, Node: node, Since: since}, each)
}

// watchOnce is a watch on one connection, with indexes from which it can be resumed.
func (c *Client) watchOnce(ctx context.Context, o WatchOptions, each func(object.WatchEvent) error) error {
	synced := o.Since != 0
	return c.watch(ctx, o, func(e object.WatchEvent) error {
		synced = synced || e.Op == object.WatchSynced
		if e.Index = completeIndex(e); !synced {
			e.Index = 0
		}
		return each(e)
	})
}

// WatchVolumes is WatchPods for the persistent volumes on a node, and for all volume classes.
func (c *Client) WatchVolumes(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error {
	return c.watchOnce(ctx, WatchOptions{Kinds: []object.Kind{object.KindVolumeClass, object.KindVolume}, Node: node, Since: since}, each)
}

// networkKinds are the kinds that every node needs for the cluster's network.
var networkKinds = []object.Kind{object.KindNetwork, object.KindNode, object.KindService, object.KindEndpoints, object.KindIngress, object.KindPolicyRules}

// WatchNetwork is WatchPods for the objects of the cluster's network.
func (c *Client) WatchNetwork(ctx context.Context, since uint64, each func(object.WatchEvent) error) error {
	return c.watchOnce(ctx, WatchOptions{Kinds: networkKinds, Since: since}, each)
}

// WatchNetworkChanges is WatchNetwork with less data. A change of endpoints may arrive as a WatchPatch, and
// nodes may have only the fields of object.Node.ForNetwork. Masters before format 3 send whole objects.
// For a node, the addresses in policy rules may arrive separately as WatchPeers, so rules are complete only at
// a WatchSynced or WatchBookmark.
func (c *Client) WatchNetworkChanges(ctx context.Context, since uint64, each func(object.WatchEvent) error) error {
	return c.watchOnce(ctx, WatchOptions{Kinds: networkKinds, Since: since, network: true}, each)
}

// AwaitLeft returns when no node opens new connections to a pod that is stopping. It returns
// CodeTimeout if some nodes have not acknowledged that in time; the message names them.
func (c *Client) AwaitLeft(ctx context.Context, pod object.Ref, created uint64) error {
	q := url.Values{"created": {strconv.FormatUint(created, 10)}}
	if until, ok := ctx.Deadline(); ok {
		wait := time.Until(until)
		wait -= min(wait/3, time.Second) // the answer with the names must arrive before the deadline
		q.Set("timeout", object.Duration(wait.Truncate(time.Millisecond)).String())
	}
	return c.exchange(ctx, http.MethodGet, "/v1/namespaces/"+pod.Namespace+"/pods/"+pod.Name+"/left", q, nil, nil)
}

// PodCertificate gets a certificate for a pod with an identity on this node. created is the pod's
// Meta.Created.
func (c *Client) PodCertificate(ctx context.Context, pod object.Ref, created uint64, csrPEM []byte) (object.Joined, error) {
	var out object.Joined
	q := url.Values{"created": {strconv.FormatUint(created, 10)}}
	err := c.request(ctx, call{method: http.MethodPost, path: "/v1/namespaces/" + pod.Namespace + "/pods/" + pod.Name + "/certificate", query: q, repeatable: true, spread: true}, object.RenewRequest{CSR: string(csrPEM)}, &out)
	return out, err
}
