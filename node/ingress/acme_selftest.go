package ingress

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// selfTestInterval is the longest pause between two tests of the challenge path while a certificate is due.
	selfTestInterval = 20 * time.Second
	// selfTestTimeout is shorter than arrivalTime, because a renewal fetches no certificate meanwhile.
	selfTestTimeout = 2500 * time.Millisecond
)

// testPath requests the masters' test challenge as a CA would, and again over HTTPS after a redirect. A failure
// proves nothing, because many networks do not let a node reach its own public address.
func (r *renewal) testPath(ctx context.Context, authorization string) object.ChallengePath {
	if r.selfTest == nil || authorization == "" || r.usesDNS.Load() {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, selfTestTimeout)
	defer cancel()
	return r.requestChallenge(ctx, "http", authorization)
}

func (r *renewal) requestChallenge(ctx context.Context, scheme, authorization string) object.ChallengePath {
	token, _, _ := strings.Cut(authorization, ".")
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+"://"+r.host+challengePath+token, nil)
	if err != nil {
		return 0
	}
	request.Close = true // the next test must resolve the name again
	response, err := r.selfTest.RoundTrip(request)
	if err != nil {
		r.log.Debug("the test of the challenge path has failed", "error", err)
		if _, ok := errors.AsType[*net.DNSError](err); ok {
			return object.ChallengeUnresolved
		}
		return object.ChallengeUnanswered
	}
	defer response.Body.Close()
	if scheme == "http" && strings.HasPrefix(response.Header.Get("Location"), "https:") {
		return r.requestChallenge(ctx, "https", authorization)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, int64(len(authorization))+1))
	if err != nil || string(body) != authorization {
		return object.ChallengeUnanswered
	}
	return object.ChallengeAnswered
}
