package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

type event struct {
	ID    string `json:"id"`
	When  string `json:"when"`
	Level string `json:"level"`
	About string `json:"about"`
	Text  string `json:"text"`
}

// events returns the subject's events, the newest first. It leaves out the steps of rollouts, which would bury the rest.
func (s *Subject) events(all []*object.Event) (out []event) {
	own := slices.DeleteFunc(slices.Clone(all), func(e *object.Event) bool { return e.Spec.Reason == "step" || !s.concerns(e.Spec.About) })
	slices.SortStableFunc(own, func(a, b *object.Event) int {
		return cmp.Or(b.Spec.Last.Compare(a.Spec.Last), cmp.Compare(b.Version, a.Version))
	})
	for _, e := range own[:min(len(own), mostEvents)] {
		text := display.OneLine(e.Spec.Reason + ": " + e.Spec.Message)
		if e.Spec.Count > 1 {
			text += fmt.Sprintf(" (%d times)", e.Spec.Count)
		}
		out = append(out, event{ID: e.Name, When: s.survey.Clock(e.Spec.Last), Level: e.Spec.Level, About: e.Spec.About.Address(), Text: text})
	}
	return out
}

// concerns reports whether an object belongs to the subject. Pods and replica sets may be gone, so they belong to the
// workload with the longest name that theirs start with.
func (s *Subject) concerns(about object.Ref) bool {
	if about.Kind != object.KindPod && about.Kind != object.KindReplicaSet {
		return s.includes(about)
	}
	for name := about.Name; name != ""; name = name[:max(0, strings.LastIndexByte(name, '-'))] {
		isOthers := false
		for _, kind := range object.Workloads() {
			ref := object.Ref{Kind: kind, Namespace: about.Namespace, Name: name}
			if s.includes(ref) {
				return true
			}
			o := s.survey.ByRef[ref]
			isOthers = isOthers || o != nil && !o.Head().Owner.Kind.HasPods()
		}
		if isOthers {
			break
		}
	}
	return false
}
