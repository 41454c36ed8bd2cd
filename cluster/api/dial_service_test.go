package api_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/analysis"
	"github.com/berthdev/berth/cluster/object"
)

func TestQueryByServiceNameGoesThroughTheAgent(t *testing.T) {
	w := newWorld(t, "m1")
	agent := w.agent("n1", func(rw http.ResponseWriter, r *http.Request) {
		if r.URL.String() != "/v1/forward/default/metrics-0?port=9090" {
			http.NotFound(rw, r)
			return
		}
		conn, rest, _ := http.NewResponseController(rw).Hijack()
		defer conn.Close()
		fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", object.ForwardProtocol)
		if q, err := http.ReadRequest(rest.Reader); err == nil {
			fmt.Fprintf(conn, "HTTP/1.0 200 OK\r\n\r\n"+`{"status": "success", "data": %s}`, q.FormValue("query"))
		}
	})
	ports := map[string]int{"http": 9090}
	w.write(readyNode("n1", agent),
		&object.Service{Meta: inDefault(object.KindService, "metrics"), Spec: object.ServiceSpec{Ports: []object.ServicePort{{Name: "http", Port: 80, Protocol: "tcp"}}}},
		&object.Endpoints{Meta: inDefault(object.KindEndpoints, "metrics"), Spec: object.EndpointsSpec{Ready: []object.Endpoint{
			{Pod: "gone", Node: "n1", Ports: ports}, {Pod: "metrics-0", Node: "n1", Ports: ports}}}})
	sources := analysis.NewClusterSources(w.servers["m1"])
	defer sources.Close()
	const seven = `{"resultType": "scalar", "result": [1, "7"]}`
	for _, c := range []struct{ host, data, want string }{
		{"metrics.default.svc.cluster.local", seven, "7 <nil>"},
		{"metrics.default.svc.cluster.local", "null", "did not answer as a Prometheus does"},
		{"metrics.default.svc.cluster.local:81", seven, "has no TCP port 81"},
		{"other.default.svc.cluster.local", seven, "does not exist"},
	} {
		source := &object.PrometheusSource{Address: "http://" + c.host, Query: c.data, Timeout: object.Duration(time.Minute)}
		if got := fmt.Sprint(sources.Query(t.Context(), source, nil)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.host, got, c.want)
		}
	}
}
