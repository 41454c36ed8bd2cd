package outcome

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

const (
	running    = object.RevisionRunning
	healthy    = object.RevisionHealthy
	paused     = object.RevisionPaused
	reverting  = object.RevisionReverting
	reverted   = object.RevisionReverted
	superseded = object.RevisionSuperseded
)

type change = object.RevisionChange

// set returns a change that gives an object a value.
func set(wave int, name, value string) change {
	o := &object.ConfigMap{Meta: object.Meta{Kind: object.KindConfigMap, Namespace: "default", Name: name, Stack: "shop"}}
	o.Spec.Data = map[string]string{"value": value}
	return change{Op: object.OpUpdate, Ref: o.Ref(), Wave: wave, After: object.Any{Object: o}}
}

func remove(wave int, name string) change {
	return change{Op: object.OpDelete, Ref: set(wave, name, "").Ref, Wave: wave}
}

func move(wave int, from, to, value string) []change {
	old, next := remove(wave, from), set(wave, to, value)
	old.To, next.From, next.Op = next.Ref, old.Ref, object.OpCreate
	return []change{old, next}
}

func secret(wave int, digest string) change {
	o := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "key", Stack: "shop"}}
	o.Spec.Data = map[string]object.Sensitive{"value": {Digest: digest}}
	return change{Op: object.OpUpdate, Ref: o.Ref(), Wave: wave, After: object.Any{Object: o}}
}

func runs(c change) change { c.Runs = true; return c }

// revision returns a revision that has written its changes up to the open wave.
func revision(number int, phase object.RevisionPhase, open int, changes ...change) *object.Revision {
	r := &object.Revision{
		Spec:   object.RevisionSpec{Stack: "shop", Number: number, Cause: "apply", Author: "user" + strconv.Itoa(number), Changes: changes},
		Status: object.RevisionStatus{Phase: phase, Wave: open},
	}
	for _, c := range changes {
		if r.Spec.Waves = max(r.Spec.Waves, c.Wave); c.Wave <= open {
			r.Status.Opened = append(r.Status.Opened, c.Ref)
		}
	}
	return r
}

func with(r *object.Revision, edit func(*object.Revision)) *object.Revision { edit(r); return r }

func stack(newest, lastHealthy int) *object.Stack {
	return &object.Stack{Spec: object.StackSpec{Revision: newest}, Status: object.StackStatus{Healthy: lastHealthy}}
}

func describe(o Outcome) string {
	text := string(o.State)
	if s := o.Successor; s != nil {
		text += strings.TrimRight(fmt.Sprintf(" by %d %s", s.Number, s.Author), " ")
	}
	for _, x := range o.Lost {
		text += fmt.Sprintf(", %s %d/%s", x.How, x.Wave, x.Ref.Name)
	}
	return text
}

func TestOf(t *testing.T) {
	type list = []*object.Revision
	a, b, other := set(1, "a", "new"), set(2, "b", "new"), set(1, "other", "new")
	inFirstWave, inLastWave := revision(2, superseded, 1, a, b), revision(2, superseded, 2, a, b)
	for name, c := range map[string]struct {
		revisions list // the first one is asked about
		stack     *object.Stack
		want      string
	}{
		"running":   {list{revision(2, running, 1, a)}, nil, "pending"},
		"reverting": {list{revision(2, reverting, 1, a)}, nil, "pending"},
		"healthy":   {list{revision(2, healthy, 1, a)}, nil, "complete"},
		"paused":    {list{revision(2, paused, 1, a)}, nil, "paused"},
		"reverted":  {list{revision(2, reverted, 1, a)}, nil, "reverted"},
		"failed":    {list{revision(2, object.RevisionFailed, 1, a)}, nil, "failed"},

		"a wave is dropped":                   {list{inFirstWave, revision(3, healthy, 1, other)}, nil, "superseded by 3 user3, dropped 2/b"},
		"a drop is known at once":             {list{inFirstWave, revision(3, running, 0, other)}, nil, "superseded by 3 user3, dropped 2/b"},
		"a later repair does not hide a drop": {list{inFirstWave, revision(3, superseded, 1, other), revision(4, healthy, 2, b)}, nil, "superseded by 3 user3, dropped 2/b"},
		"no wave was opened":                  {list{revision(2, superseded, 0, a, b), revision(3, healthy, 1, other)}, nil, "superseded by 3 user3, dropped 1/a, dropped 2/b"},
		"a change of the open wave had to wait": {list{with(revision(2, superseded, 1, a), func(r *object.Revision) { r.Status.Opened = nil }),
			revision(3, healthy, 1, other)}, nil, "superseded by 3 user3, dropped 1/a"},

		"the successor makes the change":        {list{inFirstWave, revision(3, healthy, 1, set(1, "b", "new"))}, nil, "complete by 3 user3"},
		"the successor has yet to make it":      {list{inFirstWave, revision(3, running, 1, other, b)}, nil, "pending by 3 user3"},
		"the next successor drops it":           {list{inFirstWave, revision(3, superseded, 1, other, b), revision(4, healthy, 1, other)}, nil, "superseded by 4 user4, dropped 2/b"},
		"the successor makes another change":    {list{inFirstWave, revision(3, running, 0, set(1, "b", "fix"))}, nil, "superseded by 3 user3, replaced 2/b"},
		"the successor deletes the object, too": {list{revision(2, superseded, 1, a, remove(2, "b")), revision(3, healthy, 1, remove(1, "b"))}, nil, "complete by 3 user3"},
		"the successor does not run the job":    {list{revision(2, superseded, 1, a, runs(b)), revision(3, healthy, 2, b)}, nil, "superseded by 3 user3, replaced 2/b"},
		"a rollback ends the run of the job": {list{revision(2, superseded, 1, runs(a)),
			with(revision(3, healthy, 1, a), func(r *object.Revision) { r.Spec.Cause = "rollback" })}, nil, "superseded by 3 user3, replaced 1/a"},

		"all is written":                 {list{inLastWave, revision(3, healthy, 1, other)}, nil, "complete by 3 user3"},
		"the successor is running":       {list{inLastWave, revision(3, running, 1, other)}, nil, "pending by 3 user3"},
		"the successor is paused":        {list{inLastWave, revision(3, paused, 1, other)}, nil, "superseded by 3 user3"},
		"the successor is reverted":      {list{inLastWave, revision(3, reverted, 1, other)}, nil, "superseded by 3 user3"},
		"a chain of successors":          {list{inLastWave, revision(4, healthy, 1, other), revision(3, superseded, 1, other)}, nil, "complete by 4 user4"},
		"later revisions do not matter":  {list{inLastWave, revision(3, healthy, 1, other), revision(4, reverted, 1, set(1, "b", "fix"))}, nil, "complete by 3 user3"},
		"overwritten while unhealthy":    {list{inLastWave, revision(3, running, 1, set(1, "b", "fix"))}, nil, "superseded by 3 user3, replaced 2/b"},
		"deleted while unhealthy":        {list{inLastWave, revision(3, healthy, 1, remove(1, "b"))}, nil, "superseded by 3 user3, replaced 2/b"},
		"overwritten after it was ready": {list{inLastWave, revision(3, healthy, 1, set(1, "a", "fix"))}, nil, "complete by 3 user3"},
		"it became healthy under a successor": {list{inLastWave, revision(3, superseded, 2, other, set(2, "c", "new")),
			revision(4, healthy, 1, set(1, "b", "fix"))}, nil, "complete by 4 user4"},
		"the overwrite was dropped itself": {list{inLastWave, revision(3, superseded, 1, other, set(2, "b", "fix")), revision(4, healthy, 1, other)}, nil, "complete by 4 user4"},

		"a move is dropped":           {list{revision(2, superseded, 0, move(1, "a", "z", "new")...), revision(3, healthy, 1, other)}, nil, "superseded by 3 user3, dropped 1/z"},
		"a move becomes a create":     {list{revision(2, superseded, 0, move(1, "a", "z", "new")...), revision(3, healthy, 1, set(1, "z", "new"))}, nil, "superseded by 3 user3, replaced 1/z"},
		"the successor moves it":      {list{inLastWave, revision(3, healthy, 1, move(1, "b", "z", "new")...)}, nil, "complete by 3 user3"},
		"overwritten by its new name": {list{inLastWave, revision(3, superseded, 1, move(1, "b", "z", "new")...), revision(4, healthy, 1, set(1, "z", "fix"))}, nil, "superseded by 4 user4, replaced 2/b"},

		"equal digests":      {list{revision(2, superseded, 0, secret(1, "x")), revision(3, healthy, 1, secret(1, "x"))}, nil, "complete by 3 user3"},
		"unreadable digests": {list{revision(2, superseded, 0, secret(1, "")), revision(3, healthy, 1, secret(1, ""))}, nil, "superseded by 3 user3, replaced 1/key"},
		"an unreadable wave": {list{with(revision(2, superseded, 1, a), func(r *object.Revision) { r.Spec.Waves = 2 }),
			revision(3, healthy, 1, other)}, nil, "superseded by 3 user3, dropped 2/"},
		"an unreadable successor drops":      {list{inFirstWave}, stack(3, 3), "superseded by 3, dropped 2/b"},
		"an unreadable successor is running": {list{inLastWave}, stack(3, 1), "pending by 3"},
		"the stack was read before it":       {list{inLastWave}, stack(2, 1), "pending by 3"},
		"an unreadable successor is healthy": {list{inLastWave, revision(4, running, 1, set(1, "b", "fix"))}, stack(4, 3), "complete by 3"},
		"two unreadable successors":          {list{inLastWave}, stack(4, 4), "complete by 4"},
		"the stack is unreadable, too":       {list{inLastWave}, nil, "superseded by 3"},
		"an unreadable successor is reverted": {list{inLastWave, with(revision(4, healthy, 1, set(1, "b", "old")),
			func(r *object.Revision) { r.Spec.Cause, r.Spec.Parent = object.CauseRevert, 3 })}, stack(4, 4), "superseded by 3"},
	} {
		if got := describe(Of(History{Revision: c.revisions[0], Later: c.revisions[1:], Stack: c.stack})); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
