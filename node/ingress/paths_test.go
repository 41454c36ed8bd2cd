package ingress

import (
	"net/http"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestTimeoutIsAFailureUnlessThePathIsALongPoll(t *testing.T) {
	for _, longPoll := range []bool{false, true} {
		hanging := podWith(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		w := newShop(t, hanging, object.IngressPath{LongPoll: longPoll, Timeout: object.Duration(time.Millisecond)})
		w.get(shop, "/rooms/7").want(t, 504, "")
		waitFor(t, "the request has ended", func() bool { return w.access.String() != "" })
		got := w.s.paths.Take()
		if isCounted := len(got) == 1 && got[0].Path == "GET /rooms/*" && got[0].Failed == 1; isCounted == longPoll {
			t.Errorf("with long_poll = %t, the counts are %+v", longPoll, got)
		}
	}
}
