package workload

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// mentionTime limits how long a command without --replaced waits for the list of replaced pods.
const mentionTime = 3 * time.Second

// logHistory reads the logs of current and replaced pods together.
type logHistory struct {
	s        *cli.Session
	cl       *client.Client
	of       object.Ref // a pod, a workload, or only the namespace of the selector
	selector object.Selector
	options  client.LogOptions

	sources    []*logSource
	found      bool // a pod with the container exists, or has existed
	incomplete bool
}

func (h *logHistory) replacedPods(ctx context.Context) (object.ReplacedPods, error) {
	list, err := h.cl.ReplacedPods(ctx, h.of, h.options)
	list.Items = slices.DeleteFunc(list.Items, func(p object.ReplacedPod) bool {
		return !h.selector.Matches(p.Labels) || !h.selectsOneOf(p.Containers)
	})
	return list, err
}

func (h *logHistory) selectsOneOf(containers []string) bool {
	return slices.ContainsFunc(containers, func(name string) bool { return name == cmp.Or(h.options.Container, name) })
}

// mention names the flag if it would find more.
func (h *logHistory) mention() {
	if h.of.Namespace == "" {
		return
	}
	ctx, cancel := context.WithTimeout(h.s.Ctx, mentionTime)
	defer cancel()
	list, _ := h.replacedPods(ctx) // older masters have none
	switch {
	case len(list.Items) > 0:
		fmt.Fprintf(h.s.Stderr, "The logs of %s are not shown. To include them, use --replaced.\n", phrase.Plural(len(list.Items), "replaced pod"))
	case ctx.Err() != nil && h.s.Ctx.Err() == nil:
		fmt.Fprintln(h.s.Stderr, "The logs of replaced pods are not shown. To include them, use --replaced.")
	}
}

// print opens the logs of current pods before it lists the replaced ones, so that it misses no pod that is just stopping.
func (h *logHistory) print() error {
	current, err := h.currentPods()
	if err != nil {
		return err
	}
	openSince := map[string]time.Time{}
	for _, p := range current {
		openSince[p.Spec.Node+"/"+p.Name] = h.addCurrent(p)
	}
	list, err := h.replacedPods(h.s.Ctx)
	if err != nil {
		return err
	}
	for i := range list.Items {
		p := &list.Items[i]
		since := openSince[p.Node+"/"+p.Name]
		if alreadyOpen := !since.IsZero() && since.Before(p.Removed); !alreadyOpen {
			h.addReplaced(p)
		}
	}
	mergeLogs(h.sources, h.printLine)
	for _, node := range slices.Sorted(maps.Keys(list.Unavailable)) {
		h.incomplete = true
		h.note("node "+node, list.Unavailable[node])
	}
	return h.result()
}

func (h *logHistory) result() error {
	switch {
	case h.s.Ctx.Err() != nil:
		return nil
	case h.incomplete:
		return &object.Error{Code: object.CodeUnavailable, Message: "some logs could not be read, so lines may be missing", Hint: "Each log is only on the node that ran its pod."}
	case !h.found:
		return &object.Error{Code: object.CodeNotFound, Message: "no current or replaced pod has such a log", Hint: "Check the name, the namespace, the container and the time. Nodes keep the logs of replaced pods for up to seven days."}
	}
	return nil
}

func (h *logHistory) currentPods() ([]*object.Pod, error) {
	owners := map[object.Ref]bool{h.of: true}
	if h.of.Kind == object.KindDeployment {
		sets, err := h.cl.List(h.s.Ctx, object.KindReplicaSet, client.ListOptions{Namespace: h.of.Namespace})
		if err != nil {
			return nil, err
		}
		for _, set := range sets.Items {
			owners[set.Object.Ref()] = set.Object.Head().Owner == h.of
		}
	}
	page, err := h.cl.List(h.s.Ctx, object.KindPod, client.ListOptions{Namespace: h.of.Namespace, Selector: h.selector, Rows: true})
	var pods []*object.Pod
	for _, item := range page.Items {
		p, ok := item.Object.(*object.Pod)
		selected := ok && (h.of.Name == "" || p.Ref() == h.of || owners[p.Owner])
		if selected && p.Spec.Node != "" && lookup.HasStarted(p, h.options.Container) {
			pods = append(pods, p)
		}
	}
	return pods, err
}

// addCurrent opens the logs of a pod before and after its last restart. It returns the time of the first line of the
// latter, or zero.
func (h *logHistory) addCurrent(p *object.Pod) (since time.Time) {
	failed := false
	for _, previous := range []bool{true, false} {
		o := h.optionsFor(p.Name)
		o.Previous = previous
		source := &logSource{pod: p.Name}
		source.open = func() (io.ReadCloser, error) {
			body, err := h.cl.Logs(h.s.Ctx, p.Ref(), o)
			h.found = h.found || err == nil
			return body, err
		}
		source.ended = func(err error) {
			if err != nil && !object.IsCode(err, object.CodeNotFound) {
				failed = true
				h.fail(p.Name, err)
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

func (h *logHistory) addReplaced(p *object.ReplacedPod) {
	h.found = true
	removed := p.Removed.Format(time.RFC3339)
	if p.Deleted {
		h.note(p.Name, fmt.Sprintf("To free disk space, node %s has deleted the logs of this workload's pods that were removed until %s.", p.Node, removed))
		return
	}
	end := fmt.Sprintf("The pod was removed from node %s at %s.", p.Node, removed)
	if code, ok := p.ExitCodes[cmp.Or(h.options.Container, p.Containers[0])]; ok {
		end += fmt.Sprintf(" The last exit code was %d.", code)
	}
	h.sources = append(h.sources, &logSource{
		pod:  p.Name,
		at:   p.FirstLine,
		open: func() (io.ReadCloser, error) { return h.cl.ReplacedLogs(h.s.Ctx, p, h.optionsFor(p.Name)) },
		ended: func(err error) {
			if err != nil {
				h.fail(p.Name, err)
			} else {
				h.note(p.Name, end)
			}
		},
	})
}

func (h *logHistory) optionsFor(pod string) client.LogOptions {
	o := h.options
	o.Times = true
	o.Note = func(text string) { h.note(pod, text) }
	return o
}

func (h *logHistory) printLine(pod string, line []byte) {
	if !h.options.Times {
		_, line, _ = bytes.Cut(line, []byte(" "))
	}
	prefix := ""
	if h.of.Kind != object.KindPod {
		prefix = display.OneLine(pod) + " | "
	}
	fmt.Fprintf(display.Raw(h.s.Stdout), "%s%s", prefix, logLine(h.s, line))
}

func (h *logHistory) note(about, text string) { fmt.Fprintf(h.s.Stderr, "%s: %s\n", about, text) }

func (h *logHistory) fail(pod string, err error) {
	h.incomplete = true
	if h.s.Ctx.Err() == nil {
		h.note(pod, err.Error())
	}
}
