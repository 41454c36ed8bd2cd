package workload

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestOnlyARestartOfTheLoggedContainerIsANewAttempt(t *testing.T) {
	f := &jobFollower{newest: &object.Job{}, containers: []object.Container{{Name: "proxy", Sidecar: true}, {Name: "work"}}}
	after := func(proxy, work int) attempt {
		restarts := []object.ContainerStatus{{Name: "proxy", Restarts: proxy}, {Name: "work", Restarts: work}}
		return f.attemptOf(&object.Pod{Status: object.PodStatus{Containers: restarts}})
	}
	if after(0, 1) == after(0, 0) {
		t.Error("the log of a retry would not be printed")
	}
	if after(1, 0) != after(0, 0) {
		t.Error("the restart of a sidecar would print the log again")
	}
}
