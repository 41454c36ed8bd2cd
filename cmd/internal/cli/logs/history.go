// Package logs reads the logs of many sources as one: the current and replaced pods of a workload, or the nodes of an
// ingress. The command line and the web UI share it.
package logs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// History reads logs from several nodes, ordered by time.
type History struct {
	Client   *client.Client
	Of       object.Ref // a pod, a workload, an ingress, or only the namespace of the selector
	Selector object.Selector
	Options  client.LogOptions
	// MostReplaced limits the former pods to those that were removed last; zero means all.
	MostReplaced int

	// Line gets each line with its pod or node, and Note says what is missing. They are not called concurrently.
	Line func(source string, line Line)
	Note func(source, text string)

	sources    []*logSource
	positions  map[string]*position // by source
	found      bool                 // a pod with the container exists, or has existed
	incomplete bool
}

// Read reads what has been written so far. If some of it is unavailable, it reads the rest and returns an error.
func (h *History) Read(ctx context.Context) error {
	add := h.addPods
	if h.Of.Kind == object.KindIngress {
		add = h.addIngressNodes
	}
	if err := add(ctx); err != nil {
		return err
	}
	mergeLogs(h.sources, func(source string, text []byte) {
		line := parseLine(text)
		h.positionOf(source).pass(line)
		h.Line(source, line)
	})
	return h.result(ctx)
}

// ReplacedPods lists the selected pods that no longer exist.
func (h *History) ReplacedPods(ctx context.Context) (object.ReplacedPods, error) {
	list, err := h.Client.ReplacedPods(ctx, h.Of, h.Options)
	list.Items = slices.DeleteFunc(list.Items, func(p object.ReplacedPod) bool {
		return !h.Selector.Matches(p.Labels) || !h.selectsOneOf(p.Containers)
	})
	return list, err
}

func (h *History) selectsOneOf(containers []string) bool {
	return slices.ContainsFunc(containers, func(name string) bool { return name == cmp.Or(h.Options.Container, name) })
}

// addPods opens the logs of current pods before it lists the replaced ones, so that it misses no pod that is just stopping.
func (h *History) addPods(ctx context.Context) error {
	current, err := h.currentPods(ctx)
	if err != nil {
		return err
	}
	openSince := map[string]time.Time{}
	for _, p := range current {
		openSince[p.Spec.Node+"/"+p.Name] = h.addCurrent(ctx, p)
	}
	list, err := h.ReplacedPods(ctx)
	if err != nil {
		return err
	}
	if h.MostReplaced > 0 {
		list.Items = list.Items[max(0, len(list.Items)-h.MostReplaced):]
	}
	for i := range list.Items {
		p := &list.Items[i]
		since := openSince[p.Node+"/"+p.Name]
		if alreadyOpen := !since.IsZero() && since.Before(p.Removed); !alreadyOpen {
			h.addReplaced(ctx, p)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(list.Unavailable)) {
		h.incomplete = true
		h.Note("node "+node, list.Unavailable[node])
	}
	return nil
}

func (h *History) result(ctx context.Context) error {
	switch {
	case ctx.Err() != nil:
		return nil
	case h.incomplete:
		return &object.Error{Code: object.CodeUnavailable, Message: "some logs could not be read, so lines may be missing", Hint: "Each log is only on the node that has written it."}
	case !h.found:
		return &object.Error{Code: object.CodeNotFound, Message: "no current or replaced pod has such a log", Hint: "Check the name, the namespace, the container and the time. Nodes keep the logs of replaced pods for up to seven days."}
	}
	return nil
}

func (h *History) currentPods(ctx context.Context) ([]*object.Pod, error) {
	owners := map[object.Ref]bool{h.Of: true}
	if h.Of.Kind == object.KindDeployment {
		sets, err := h.Client.List(ctx, object.KindReplicaSet, client.ListOptions{Namespace: h.Of.Namespace})
		if err != nil {
			return nil, err
		}
		for _, set := range sets.Items {
			owners[set.Object.Ref()] = set.Object.Head().Owner == h.Of
		}
	}
	page, err := h.Client.List(ctx, object.KindPod, client.ListOptions{Namespace: h.Of.Namespace, Selector: h.Selector, Rows: true})
	var pods []*object.Pod
	for _, item := range page.Items {
		p, ok := item.Object.(*object.Pod)
		selected := ok && (h.Of.Name == "" || p.Ref() == h.Of || owners[p.Owner])
		if selected && p.Spec.Node != "" && lookup.HasStarted(p, h.Options.Container) {
			pods = append(pods, p)
		}
	}
	return pods, err
}

// addCurrent opens the logs of a pod before and after its last restart. It returns the time of the first line of the
// latter, or zero.
func (h *History) addCurrent(ctx context.Context, p *object.Pod) (since time.Time) {
	failed := false
	for _, previous := range []bool{true, false} {
		o := h.optionsFor(p.Name)
		o.Previous = previous
		source := &logSource{pod: p.Name}
		source.open = func() (io.ReadCloser, error) {
			body, err := h.Client.Logs(ctx, p.Ref(), o)
			h.found = h.found || err == nil
			return body, err
		}
		source.ended = func(err error) {
			if err != nil && !object.IsCode(err, object.CodeNotFound) {
				failed = true
				h.fail(ctx, p.Name, err)
			}
		}
		if source.advance() {
			h.sources = append(h.sources, source)
		}
		if failed {
			break
		}
		since = source.at
	}
	return since
}

func (h *History) addReplaced(ctx context.Context, p *object.ReplacedPod) {
	h.found = true
	removed := p.Removed.Format(time.RFC3339)
	if p.Deleted {
		h.Note(p.Name, fmt.Sprintf("To free disk space, node %s has deleted the logs of this workload's pods that were removed until %s.", p.Node, removed))
		return
	}
	end := fmt.Sprintf("The pod was removed from node %s at %s.", p.Node, removed)
	if code, ok := p.ExitCodes[cmp.Or(h.Options.Container, p.Containers[0])]; ok {
		end += fmt.Sprintf(" The last exit code was %d.", code)
	}
	h.sources = append(h.sources, &logSource{
		pod:  p.Name,
		at:   p.FirstLine,
		open: func() (io.ReadCloser, error) { return h.Client.ReplacedLogs(ctx, p, h.optionsFor(p.Name)) },
		ended: func(err error) {
			if err != nil {
				h.fail(ctx, p.Name, err)
			} else {
				h.Note(p.Name, end)
			}
		},
	})
}

func (h *History) optionsFor(pod string) client.LogOptions {
	o := h.Options
	o.Times, o.Follow = true, false
	o.Note = func(text string) { h.Note(pod, text) }
	return o
}

func (h *History) fail(ctx context.Context, pod string, err error) {
	h.incomplete = true
	if ctx.Err() == nil {
		h.Note(pod, err.Error())
	}
}
