package api

import (
	"context"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// registryLoginSince is the format from which nodes ask for the current value of a registry secret.
const registryLoginSince = 4

// getRegistryLogin returns the current value of a registry secret, without its other keys.
func (s *Server) getRegistryLogin(ctx context.Context, in *revealInput) (*answer[object.RegistryLogin], error) {
	who, v := identityOf(ctx), s.Cluster.Snapshot()
	ref := object.Ref{Kind: object.KindSecret, Namespace: in.Namespace, Name: in.Name}
	if !mayHaveLogin(v, who.Name, ref) {
		return nil, object.Errorf(object.CodeForbidden, ref, "no pod on node %s pulls its images with it", who.Name)
	}
	c, ok := currentContent(v, ref)
	if !ok {
		return nil, object.Errorf(object.CodeNotFound, ref, "does not exist")
	}
	data, err := reveal(s, c, c.Spec.Data, c.Spec.Keys)
	if err != nil {
		return nil, err
	}
	return &answer[object.RegistryLogin]{Body: object.LoginOf(data)}, nil
}

// currentContent returns the strings of a secret as a content that is not stored.
func currentContent(v *state.Snapshot, ref object.Ref) (*object.Content, bool) {
	secret, ok := state.Find[*object.Secret](v, ref)
	if !ok {
		return nil, false
	}
	return &object.Content{Meta: secret.Meta, Spec: object.ContentSpec{Of: ref, Keys: secret.Spec.Data}}, true
}

// contentForOlderNode replaces a pinned version of a registry secret by the current one, unless a container on the node
// can see the secret. Older nodes ask for the version that their pod's template has, whose password may have expired.
func contentForOlderNode(v *state.Snapshot, node string, pinned *object.Content) *object.Content {
	of := pinned.Spec.Of
	current, ok := currentContent(v, of)
	if !ok || !mayHaveLogin(v, node, of) {
		return pinned
	}
	for p := range v.PodsOn(node) {
		if t := v.Template(p); t != nil && slices.Contains(t.ReadRefs(p.Namespace), of) && !t.OnlyPullsWith(of) {
			return pinned
		}
	}
	return current
}
