package client

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
	"github.com/berthdev/berth/cluster/pki"
)

// codes is the inverse of the table in api/internal/serve/error.go, for answers with a foreign body, such as those
// of proxies. If two codes share a status, it has the one whose hint is right for both.
var codes = map[int]object.Code{
	http.StatusBadRequest:            object.CodeInvalid,
	http.StatusUnauthorized:          object.CodeUnauthorized,
	http.StatusForbidden:             object.CodeForbidden,
	http.StatusNotFound:              object.CodeNotFound,
	http.StatusConflict:              object.CodeConflict,
	http.StatusGone:                  object.CodeGone,
	http.StatusPreconditionFailed:    object.CodeStale,
	http.StatusRequestEntityTooLarge: object.CodeTooLarge,
	http.StatusUnprocessableEntity:   object.CodeUnplaceable,
	http.StatusExpectationFailed:     object.CodeGuard,
	http.StatusNotAcceptable:         object.CodePolicy,
	http.StatusLocked:                object.CodeFrozen,
	http.StatusServiceUnavailable:    object.CodeNoLeader,
	http.StatusBadGateway:            object.CodeUnavailable,
	http.StatusGatewayTimeout:        object.CodeTimeout,
	http.StatusInternalServerError:   object.CodeInternal,
}

// Code returns the code for an HTTP status.
func Code(status int) object.Code {
	if c, ok := codes[status]; ok {
		return c
	}
	if status >= 500 {
		return object.CodeUnavailable
	}
	return object.CodeInvalid
}

// maxError limits how much of an error response is read.
const maxError = 16 << 20

// readError returns the error in a response.
func readError(r *http.Response) *object.Error {
	b, _ := io.ReadAll(io.LimitReader(r.Body, maxError)) // half a body is better than none
	var f struct {
		Error *object.Error `json:"error"`
	}
	if json.Unmarshal(b, &f) == nil && f.Error != nil && f.Error.Code != "" {
		return f.Error
	}
	return object.Errorf(Code(r.StatusCode), object.Ref{}, "the master answered %s", r.Status)
}

// connectionError explains why a request got no answer. sent reports that it may have been carried
// out.
func connectionError(addr string, err error, sent bool) error {
	var own *object.Error
	if errors.As(err, &own) {
		if errors.Is(own, openssh.ErrNoForwarding) { // sshd may permit the address of another master
			return &misfit{err: own}
		}
		return own
	}
	var p *pki.Problem
	if errors.As(err, &p) { // the client ended the handshake: nothing was sent
		e := object.Errorf(object.CodeUnauthorized, object.Ref{}, "%s: %w", addr, errors.New(p.Message))
		e.Hint = p.Advice()
		var invalid x509.CertificateInvalidError
		return &misfit{err: e, dated: errors.As(p, &invalid) && invalid.Reason == x509.Expired}
	}
	if errors.Is(err, context.DeadlineExceeded) && sent {
		return object.Errorf(object.CodeTimeout, object.Ref{}, "%s did not answer in time; the request may or may not have been carried out", addr)
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "remote error" {
		e := object.Errorf(object.CodeUnauthorized, object.Ref{}, "%s refused this connection: %w", addr, err)
		e.Hint = "Check that the certificate in use is of this cluster and has not expired."
		return &misfit{err: e}
	}
	return object.Errorf(object.CodeUnavailable, object.Ref{}, "%s cannot be reached: %w", addr, err)
}

// misfit is the error of a master that rejects the client, or that the client rejects: a
// certificate is of another cluster or has expired. Another master may accept it; waiting for this
// one does not help.
type misfit struct {
	err      *object.Error
	answered bool   // the master has refused the request itself
	dated    bool   // its certificate is not valid now by this machine's clock
	clock    offset // of the master
}

func (m *misfit) Error() string { return m.err.Error() }
func (m *misfit) Unwrap() error { return m.err }

// isRetryable reports whether another try may succeed, perhaps at another master.
func isRetryable(err error) bool {
	switch object.CodeOf(err) {
	case object.CodeNoLeader, object.CodeUnavailable:
		return true
	}
	return false
}

// refusals has the last error of each master that was tried.
type refusals []refusal

type refusal struct {
	addr string
	err  error
}

func (r *refusals) add(addr string, err error) {
	for i := range *r {
		if (*r)[i].addr == addr {
			(*r)[i].err = err
			return
		}
	}
	*r = append(*r, refusal{addr, err})
}

// misfits returns the errors of masters that cannot be used.
func (r refusals) misfits() []*misfit {
	var out []*misfit
	for _, x := range r {
		var m *misfit
		if errors.As(x.err, &m) {
			out = append(out, m)
		}
	}
	return out
}

// refused returns the error with which a master has refused the certificate or token in use, if its
// clock agrees with this machine's, nil if none has: other masters would refuse it, too.
func (r refusals) refused() error {
	for _, m := range r.misfits() {
		if m.answered && !m.clock.off() {
			return m.err
		}
	}
	return nil
}

// exhausted returns the error for when no more masters are tried. last is the last retryable error,
// nil if there is none.
func (r refusals) exhausted(last error) error {
	unfit := r.misfits()
	if last == nil {
		e := *unfit[0].err
		if len(r) > 1 {
			e = *object.Errorf(e.Code, object.Ref{}, "none of %d masters can be used; %s", len(r), join(unfit))
			e.Hint = unfit[0].err.Hint
		}
		if whose := whoseClock(r); whose != "" {
			e.Hint = whose
		}
		return &e
	}
	if answer, ok := errors.AsType[*object.Error](last); ok && answer.Code == object.CodeUnavailable && (answer.Ref.Kind == object.KindPod || answer.Ref.Kind == object.KindNode) {
		return last // a master has answered, and the pod or node is what is unavailable
	}
	e := *object.Errorf(object.CodeOf(last), object.Ref{}, "%w", last)
	switch {
	case len(unfit) > 0:
		e.Message = fmt.Sprintf("none of %d masters could answer; the last one: %s; and %s", len(r), last, join(unfit))
		e.Hint = strings.TrimSpace("Check that a majority of the masters is running. " + unfit[0].err.Hint)
		if whose := whoseClock(r); whose != "" {
			e.Hint = "Check that a majority of the masters is running. " + whose
		}
	case len(r) > 1:
		e.Message = fmt.Sprintf("none of %d masters could answer; the last one: %s", len(r), last)
	}
	if answer := (*object.Error)(nil); e.Hint == "" && errors.As(last, &answer) {
		e.Hint = answer.Hint
	}
	if e.Hint == "" {
		e.Hint = "Check that a majority of the masters is running and that the addresses are right."
	}
	return &e
}

func join(list []*misfit) string {
	words := make([]string, len(list))
	for i, m := range list {
		words[i] = m.err.Error()
	}
	return strings.Join(words, "; ")
}

// concernsLostNode reports whether a master has answered that the request needs a lost node. The others would answer the same.
func concernsLostNode(err error) bool {
	answer, ok := errors.AsType[*object.Error](err)
	return ok && answer.Ref.Kind == object.KindNode && strings.HasPrefix(answer.Message, "has been lost")
}
