package api_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestLateReportDoesNotOverwriteANewerOne(t *testing.T) {
	w := newWorld(t, "m1", "m2")
	node := w.identity("n1", "node")
	for _, step := range []struct {
		query, message string
		status         int
		stored         string
	}{
		{"series=a&sequence=2", "new", http.StatusOK, "new"},
		{"series=a&sequence=1", "old", http.StatusConflict, "new"},
		{"series=a&sequence=2", "copy", http.StatusOK, "new"},
		{"series=b&sequence=1", "restarted", http.StatusOK, "restarted"},
		{"", "released", http.StatusOK, "released"},
	} {
		report := fmt.Appendf(nil, `{"node":"n1","status":{"message":%q}}`, step.message)
		status, answer, _ := w.raw(node, w.addrs[1], "POST", "/v1/nodes/n1/report?"+step.query, report)
		stored := w.get(object.Ref{Kind: object.KindNode, Name: "n1"}).(*object.Node).Status.Message
		if status != step.status || stored != step.stored {
			t.Errorf("%+v: got %d %s, and the message %q", step, status, answer, stored)
		}
	}
}

func TestAnswerDemandsOnlyChangesOfTheNetwork(t *testing.T) {
	w := newWorld(t, "m1")
	n1 := w.as("n1", "node")
	demanded := func(message string) uint64 {
		answer, err := n1.Report(t.Context(), object.Report{Node: "n1", Status: &object.NodeStatus{Message: message}})
		if err != nil {
			t.Fatal(err)
		}
		return answer.NetworkIndex
	}
	ends := &object.Endpoints{Meta: object.Meta{Kind: object.KindEndpoints, Namespace: "default", Name: "web"}}
	w.write(ends)
	created := w.get(ends.Ref()).Head().Version
	for _, message := range []string{"first", "no watch of the network gets this"} {
		if got := demanded(message); got != created {
			t.Errorf("%s: the index is %d, want %d", message, got, created)
		}
	}
	var c object.Changeset
	c.Delete(w.get(ends.Ref()))
	w.propose(c)
	deleted := w.shared.index
	if got := demanded("later"); got != deleted {
		t.Errorf("after a deletion, the index is %d, want %d", got, deleted)
	}
}
