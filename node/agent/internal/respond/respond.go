// Package respond writes the responses and errors of the node's API. It converts the errors of the runtime into those
// that clients get, and knows no route.
package respond

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"syscall"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

var statuses = map[object.Code]int{
	object.CodeInvalid: http.StatusBadRequest, object.CodeNotFound: http.StatusNotFound, object.CodeUnauthorized: http.StatusUnauthorized,
	object.CodeForbidden: http.StatusForbidden, object.CodeUnavailable: http.StatusServiceUnavailable, object.CodeConflict: http.StatusConflict,
}

// Error writes an error as the response.
func Error(w http.ResponseWriter, err error) {
	e := ErrorOf(err)
	status, ok := statuses[e.Code]
	if !ok {
		status = http.StatusInternalServerError
	}
	JSON(w, status, map[string]any{"error": e})
}

// ErrorOf converts an error to the form that clients get.
func ErrorOf(err error) *object.Error {
	var e *object.Error
	var missing *container.NotFoundError
	var away *container.UnavailableError
	var image *container.ImageError
	switch {
	case errors.As(err, &e):
	case errors.As(err, &missing):
		e = object.Errorf(object.CodeNotFound, object.Ref{}, "%w", err)
	case errors.As(err, &away):
		e = object.Errorf(object.CodeUnavailable, object.Ref{}, "%w", err)
	case errors.As(err, &image):
		code := object.CodeInvalid
		if image.Fault == container.ImageNoSpace {
			code = object.CodeUnavailable
		}
		e = object.Errorf(code, object.Ref{}, "%w", err)
		e.Hint = image.Hint
	case IsDiskFull(err):
		e = object.Errorf(object.CodeUnavailable, object.Ref{}, "the node's disk is full: %w", err)
	default:
		e = object.Errorf(object.CodeInternal, object.Ref{}, "%w", err)
	}
	return e
}

// JSON writes a value as the response.
func JSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has disconnected
}

// Stream notes whether a part of the response has been written.
type Stream struct {
	To    http.ResponseWriter
	Begun bool
}

func (b *Stream) Write(p []byte) (int, error) {
	if !b.Begun {
		b.To.Header().Set("Content-Type", "application/x-tar")
	}
	b.Begun = true
	return b.To.Write(p)
}

// IsDiskFull reports whether a full disk has caused an error.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || strings.Contains(err.Error(), "no space left on device")
}
