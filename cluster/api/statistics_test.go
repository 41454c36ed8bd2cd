package api_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

func TestWhoReadsStatisticsAndAccessLogs(t *testing.T) {
	w := newWorld(t, "m1")
	// A master without a directory deletes samples after an hour, so these must be much newer.
	created := time.Now().Add(-10 * time.Minute).UTC().Truncate(time.Minute).Add(time.Second)
	site := &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "preview", Name: "site"}}
	c := object.Changeset{Author: "test", Time: created}
	c.Create(&object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "preview"}})
	c.Create(site)
	w.propose(c)
	for user, kinds := range map[string][]string{"team": nil, "sites": {"ingress"}, "pods": {"pod"}} {
		g := grant(user, user, object.MayRead, "preview")
		g.Spec.Kinds = kinds
		w.write(g)
	}
	node := readyNode("n1", w.agent("n1", func(rw http.ResponseWriter, r *http.Request) { fmt.Fprintln(rw, " "+r.FormValue("earliest")) }))
	node.Status.Attributes = map[string]string{object.FormatAttribute: strconv.Itoa(object.Format)}
	// The first sample is from an earlier namespace of that name.
	samples := []object.Sample{{Of: site.Ref(), Time: created.Add(-time.Minute), Requests: 1}, {Of: site.Ref(), Time: created, Requests: 1}}
	w.write(node)
	report := object.Report{Node: "n1", Time: time.Now(), Status: &node.Status, Statistics: &object.Statistics{Until: time.Now(), Samples: samples}}
	if _, err := w.as("n1", "node").Report(t.Context(), report); err != nil {
		t.Fatal(err)
	}

	for user, want := range map[string]struct {
		samples  int
		logsFrom string
	}{
		"root": {2, time.Time{}.Format(time.RFC3339)}, "team": {1, created.Format(time.RFC3339)}, "sites": {1, ""}, "pods": {}, "stranger": {},
	} {
		c := w.as(user, "user")
		if user == "root" {
			c = w.as(user, "admin")
		}
		got, err := c.Statistics(t.Context(), site.Ref(), created.Add(-time.Hour))
		if len(got.Samples) != want.samples {
			t.Errorf("%s gets %+v, %v", user, got, err)
		}
		var text []byte
		log, err := c.AccessLog(t.Context(), site.Ref(), "n1", client.LogOptions{})
		if err == nil {
			text, _ = io.ReadAll(log)
			log.Close()
		}
		if strings.TrimSpace(string(text)) != want.logsFrom {
			t.Errorf("%s reads the log from %q, %v", user, text, err)
		}
	}
}

func TestWhoReadsPathsAndResolvesErrors(t *testing.T) {
	w := newWorld(t, "m1")
	site := &object.Ingress{Meta: object.Meta{Kind: object.KindIngress, Namespace: "default", Name: "site"}}
	site.Status.Errors.Since = time.Now()
	w.write(site)
	w.write(grant("reader", "reader", object.MayRead, "default"))
	w.write(grant("writer", "writer", object.MayWrite, "default"))
	for _, x := range []struct {
		user            string
		reads, resolves bool
	}{{"stranger", false, false}, {"reader", true, false}, {"writer", true, true}} {
		c := w.as(x.user, "user")
		if _, err := c.IngressPaths(t.Context(), "default", "site"); (err == nil) != x.reads {
			t.Errorf("%s reads the paths: %v", x.user, err)
		}
		_, err := c.ResolveIngressErrors(t.Context(), "default", "site")
		stored, _ := client.Get[*object.Ingress](t.Context(), w.as("root", "admin"), site.Ref())
		if (err == nil) != x.resolves || stored.Status.Errors.Since.IsZero() != x.resolves {
			t.Errorf("%s leaves %+v: %v", x.user, stored.Status.Errors, err)
		}
	}

	status, body, _ := w.raw(w.identity("root", "admin"), w.addrs[0], "GET", "/v1/namespaces/default/statistics?kind=ingress&name=site", nil, object.FormatHeader, "")
	if status == http.StatusOK || !strings.Contains(string(body), "Send the header Berth-Format") {
		t.Errorf("a client without a format gets %d %s", status, body)
	}
}
