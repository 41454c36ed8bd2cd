package api

import (
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const accessLogPath = "/v1/namespaces/{namespace}/ingresses/{name}/logs"

// getAccessLog proxies the requests that one node has logged for an ingress. They have the addresses of clients, so
// the caller must also be allowed to read the logs of the namespace's pods.
func (s *Server) getAccessLog(w http.ResponseWriter, r *http.Request) error {
	ctx, q := r.Context(), r.URL.Query()
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	ref := object.Ref{Kind: object.KindIngress, Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}
	_, earliest, err := s.readablePast(ctx, ref, "read the logs of", time.Time{})
	if err != nil {
		return err
	}
	mayReadPods := func() error { return s.mayReadLogsOf(ctx, object.Ref{Namespace: ref.Namespace}) }
	if err := mayReadPods(); err != nil {
		return err
	}
	v := s.Cluster.Snapshot()
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: q.Get("node")})
	switch {
	case !ok:
		return object.Errorf(object.CodeInvalid, ref, "has a log on each ingress node; name one of them with the parameter node")
	case n.Format() < object.StatisticsSince:
		return object.Errorf(object.CodeInvalid, n.Ref(), "runs an older release; read ingress/access.log in its data directory, or upgrade it")
	}
	q.Set("earliest", earliest.Format(time.RFC3339Nano))
	allowed, cancel := s.untilError(ctx, nodeEvery, mayReadPods)
	defer cancel()
	return s.proxyToNode(w, r.WithContext(allowed), v, n.Name, "/v1/access-log/"+ref.Namespace+"/"+ref.Name, q, nil)
}
