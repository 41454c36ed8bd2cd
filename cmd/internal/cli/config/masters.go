package config

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/hcl"
)

// masters reads from the masters while a configuration is evaluated. After the first request
// without an answer it sends no more, since each would wait as long.
type masters struct {
	*cli.Session
	mu    sync.Mutex
	lost  error  // why they do not answer, or must not be asked
	bound string // ID of the cluster that they must belong to; empty: any
}

// connect returns the client. Each request calls it, so that a configuration without any needs no
// masters.
func (m *masters) connect() (*client.Client, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lost == nil {
		m.lost = m.CheckCluster(m.bound)
	}
	if m.lost != nil {
		return nil, m.lost
	}
	cl, err := m.Session.Connect()
	m.lost = err
	return cl, err
}

// noteError returns the error of a request, or the first one if the masters do not answer. It
// records that they do not.
func (m *masters) noteError(err error) error {
	switch object.CodeOf(err) {
	case object.CodeUnavailable, object.CodeNoLeader, object.CodeTimeout, object.CodeUnauthorized:
	default:
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lost == nil {
		m.lost = err
	}
	return m.lost
}

// others returns the diagnostics without those that only say that the masters do not answer.
func (m *masters) others(d object.Diagnostics) object.Diagnostics {
	return slices.DeleteFunc(slices.Clone(d), func(x object.Diagnostic) bool {
		return m.lost != nil && errors.Is(x.Cause, m.lost)
	})
}

// revisions returns the revisions of a stack without their objects, or none if they cannot be read.
func (m *masters) revisions(stack string) []*object.Revision {
	cl, err := m.connect()
	if err != nil {
		return nil
	}
	list, _ := client.List[*object.Revision](m.Ctx, cl, object.KindRevision, client.ListOptions{Stack: stack, Rows: true})
	return list
}

// read returns an object of the current state, for data blocks.
func (m *masters) read(ref object.Ref) (object.Object, error) {
	cl, err := m.connect()
	if err != nil {
		return nil, err
	}
	o, err := cl.Get(m.Ctx, ref)
	err = lookup.WithNames(m.Session, cl, ref, err)
	if e := new(object.Error); errors.As(err, &e) && e.Hint == lookup.NoneOfKind(ref) {
		e.Hint = "" // it would repeat the error of the data block, which has better advice
	}
	return o, m.noteError(err)
}

// declared returns the objects of a kind that a stack declares.
func (m *masters) declared(stack string, k object.Kind) ([]object.Object, error) {
	cl, err := m.connect()
	if err != nil {
		return nil, err
	}
	page, err := cl.List(m.Ctx, k, client.ListOptions{Stack: stack})
	var out []object.Object
	for _, x := range page.Items {
		if x.Head().Owner.IsZero() {
			out = append(out, x.Object)
		}
	}
	return out, m.noteError(err)
}

// currentType returns a resource type as the masters have it.
func (m *masters) currentType(name string) (*object.ResourceType, error) {
	ref := object.Ref{Kind: object.KindResourceType, Name: name}
	cl, err := m.connect()
	if err != nil {
		return nil, err
	}
	o, err := cl.Get(m.Ctx, ref)
	if object.IsCode(err, object.CodeNotFound) {
		e := object.Errorf(object.CodeNotFound, object.Ref{}, "there is no type %q in the cluster", name)
		if page, listErr := cl.List(m.Ctx, ref.Kind, client.ListOptions{}); listErr == nil {
			var known []string
			for _, x := range page.Items {
				known = append(known, x.Head().Name)
			}
			e.Hint = lookup.Suggest(name, known)
		}
		return nil, e
	}
	t, _ := o.(*object.ResourceType)
	return t, m.noteError(err)
}

// resourceType returns the type as the masters have it, for plans. It prints if the lock file has
// another version, with which the configuration was validated.
func (m *masters) resourceType(name string) (hcl.FetchedType, error) {
	return m.resourceTypeFor(m.Flags.Chdir, name)
}

// resourceTypeFor is resourceType with the lock file of a directory.
func (m *masters) resourceTypeFor(dir, name string) (hcl.FetchedType, error) {
	t, err := m.currentType(name)
	if err != nil {
		return hcl.FetchedType{}, err
	}
	lock, _ := hcl.ReadLock(dir) // other commands report its mistakes
	for _, l := range lock.Types {
		if l.Name == name && l.Hash != hcl.HashOfType(t) {
			m.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Lock file is outdated",
				Detail: fmt.Sprintf("The cluster has another version of resource_type.%s than %s. This uses the cluster's; pin it with: berth init --upgrade", name, hcl.LockFile)}})
		}
	}
	return hcl.FetchedType{ResourceType: t}, nil
}

// services returns a snapshot with the network and the services.
func (m *masters) services() (*state.Snapshot, error) {
	cl, err := m.connect()
	if err != nil {
		return nil, err
	}
	var all []object.Object
	var index uint64
	for _, k := range []object.Kind{object.KindNetwork, object.KindService} {
		page, err := cl.List(m.Ctx, k, client.ListOptions{})
		if err != nil {
			return nil, m.noteError(err)
		}
		for _, x := range page.Items {
			all = append(all, x.Object)
		}
		index = page.Index
	}
	return state.Load(index, all).Snapshot(), nil
}
