package serve

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
)

// statuses maps codes to HTTP; client/error.go has the inverse, and a test compares both. Berth's
// clients use the code in the body; the status is for other ones.
var statuses = map[object.Code]int{
	object.CodeInvalid:      http.StatusBadRequest,
	object.CodeUnauthorized: http.StatusUnauthorized,
	object.CodeForbidden:    http.StatusForbidden,
	object.CodeNotFound:     http.StatusNotFound,
	object.CodeExists:       http.StatusConflict,
	object.CodeConflict:     http.StatusConflict,
	object.CodeGone:         http.StatusGone,
	object.CodeStale:        http.StatusPreconditionFailed,
	object.CodeTooLarge:     http.StatusRequestEntityTooLarge,
	object.CodeWouldFail:    http.StatusUnprocessableEntity,
	object.CodeUnplaceable:  http.StatusUnprocessableEntity,
	object.CodeGuard:        http.StatusExpectationFailed,
	object.CodePolicy:       http.StatusNotAcceptable,
	object.CodeFrozen:       http.StatusLocked,
	object.CodeNoLeader:     http.StatusServiceUnavailable,
	object.CodeUnavailable:  http.StatusBadGateway,
	object.CodeTimeout:      http.StatusGatewayTimeout,
	object.CodeInternal:     http.StatusInternalServerError,
}

// Status returns the HTTP status of an error's code.
func Status(c object.Code) int {
	if s, ok := statuses[c]; ok {
		return s
	}
	return http.StatusInternalServerError
}

// CodeOf returns the code for an HTTP status.
func CodeOf(status int) object.Code {
	code := object.CodeInvalid
	for c, s := range statuses {
		if s == status && c != object.CodeExists {
			code = c
		}
	}
	return code
}

// retryAfter is how long clients without a leader should wait: about an election.
const retryAfter = time.Second

// Failure is the JSON form of every error.
type Failure struct {
	Err *object.Error `json:"error"`
}

// Error implements error, for huma.
func (f *Failure) Error() string { return f.Err.Error() }

// GetStatus returns the HTTP status, for huma.
func (f *Failure) GetStatus() int { return Status(f.Err.Code) }

// GetHeaders adds Retry-After if a retry makes sense.
func (f *Failure) GetHeaders() http.Header {
	h := http.Header{}
	if f.Err.Code == object.CodeNoLeader || f.Err.Code == object.CodeUnavailable {
		h.Set("Retry-After", strconv.Itoa(int(retryAfter.Seconds())))
	}
	return h
}

// Fail converts any error to a failure, with quoted texts cut short.
func Fail(err error) *Failure {
	f := failureOf(err)
	return &Failure{Err: brief.Error(f.Err)}
}

func failureOf(err error) *Failure {
	var f *Failure
	if errors.As(err, &f) {
		return f
	}
	var e *object.Error
	if errors.As(err, &e) {
		return &Failure{Err: e}
	}
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) { // for a body that is not read as a document
		return &Failure{Err: object.Errorf(object.CodeTooLarge, object.Ref{}, "the body is larger than %s", object.Bytes(tooLarge.Limit))}
	}
	return &Failure{Err: object.Errorf(object.CodeInternal, object.Ref{}, "%w", err)}
}

// WriteError sends an error outside of huma.
func WriteError(w http.ResponseWriter, err error) {
	f := Fail(err)
	if rec, ok := w.(*Response); ok {
		rec.Err = f.Err
	}
	for k, v := range f.GetHeaders() {
		w.Header()[k] = v
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(f.GetStatus())
	_ = json.NewEncoder(w).Encode(f) // the client may be gone; nothing is left to do
}

// WriteJSON sends a value outside of huma.
func WriteJSON(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(v) // the client may be gone; nothing is left to do
}

// huma's own errors (a parameter of the wrong type, JSON that does not parse) get Berth's form. The
// variable is huma's only hook for this, and there is no other user of huma in the process.
func init() {
	huma.NewError = func(status int, msg string, errs ...error) huma.StatusError {
		code := CodeOf(status)
		if status == http.StatusUnprocessableEntity || status == http.StatusRequestTimeout {
			code = object.CodeInvalid
		}
		e := &object.Error{Code: code, Message: msg}
		for _, err := range errs {
			if err == nil {
				continue
			}
			var own *object.Error
			var tooLarge *http.MaxBytesError
			if errors.As(err, &own) || errors.As(err, &tooLarge) {
				return Fail(err)
			}
			d := object.Diagnostic{Severity: object.SeverityError, Summary: err.Error()}
			var detail *huma.ErrorDetail
			if errors.As(err, &detail) {
				d.Summary, d.Path = detail.Message, detail.Location
			}
			e.Diagnostics = append(e.Diagnostics, d)
			e.Message += ": " + d.Summary
		}
		return Fail(e)
	}
}
