package removal

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

func volume(name, node string) *object.PersistentVolume {
	v := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: name}}
	v.Spec.Node, v.Spec.Source.ID = node, name
	return v
}

func names(volumes []*object.PersistentVolume) string {
	var list []string
	for _, v := range volumes {
		list = append(list, v.Name)
	}
	return strings.Join(list, " ")
}

func TestOnlyVolumesWithoutASourceAreDeleted(t *testing.T) {
	saved, doubtful, empty := volume("saved", "a"), volume("doubtful", "a"), volume("empty", "a")
	renamed, cache, shared := volume("renamed", "a"), volume("cache", "a"), volume("shared", "a")
	renamed.Spec.Source = saved.Spec.Source
	cache.Spec.Of.Kind = object.KindDaemonSet
	shared.Spec.Source.Remote = true
	all := []*object.PersistentVolume{renamed, saved, doubtful, empty, cache, shared, volume("only", "a"), volume("elsewhere", "b")}

	decided := Decide("a", all, []plan.VolumeData{
		{Volume: saved.Ref(), From: plan.FromBackup},
		{Volume: doubtful.Ref(), From: plan.FromUnknown, Unconfirmed: "the store is unreachable"},
		{Volume: empty.Ref(), From: plan.FromNothing},
	})
	request := decided.Request(nil, true)
	if got := names(request.Refilled); got != "renamed saved doubtful" {
		t.Errorf("the request restores %q", got)
	}
	if got := names(request.Volumes); got != "empty only cache" {
		t.Errorf("the request deletes %q", got)
	}
	if got := names(decided.Lost); got != "empty only" {
		t.Errorf("the user has to approve the loss of %q", got)
	}
}

type refusing struct{ err error }

func (r refusing) RestoreData(context.Context, plan.DataRequest) (plan.Data, error) {
	return plan.Data{}, r.err
}

func TestSourcesOfMastersThatMakeNoPlan(t *testing.T) {
	saved := volume("saved", "a")
	saved.Status.Backup = &object.BackupCopy{ID: "1", Time: time.Now()}
	all := []*object.PersistentVolume{saved, volume("only", "a")}

	sources, err := Sources(t.Context(), refusing{&object.Error{Reason: plan.ReasonOlderMasters}}, "a", all)
	if lost := names(Decide("a", all, sources.Volumes).Lost); err != nil || lost != "only" {
		t.Errorf("with older masters, %q is lost (%v)", lost, err)
	}
	if _, err := Sources(t.Context(), refusing{&object.Error{Code: object.CodeNoLeader}}, "a", all); err == nil {
		t.Error("masters without a leader count as masters that know no source")
	}
}
