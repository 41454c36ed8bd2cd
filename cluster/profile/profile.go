package profile

import (
	"bytes"
	"cmp"
	"context"
	"net/url"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// ContentType is the media type of a profile, which is a compressed protocol buffer.
const ContentType = "application/octet-stream"

// The default and the longest duration of a CPU profile.
const (
	DefaultDuration = 30 * time.Second
	MaxDuration     = 5 * time.Minute
)

// CPU is the type of a CPU profile. It is the only type that has a duration.
const CPU = "cpu"

// types are the types of profiles. Except for CPU, they have the names of runtime/pprof.
var types = []string{CPU, "heap", "allocs", "goroutine"}

// Request describes a profile.
type Request struct {
	Type     string
	Duration time.Duration // zero unless Type is CPU
}

// Parse returns the request in the query parameters type and duration, with defaults for those that are missing.
func Parse(query url.Values) (Request, error) {
	r := Request{Type: cmp.Or(query.Get("type"), CPU)}
	duration := query.Get("duration")
	switch {
	case !slices.Contains(types, r.Type):
		return Request{}, invalid("Choose one of "+strings.Join(types, ", ")+".", "%q is not a type of profile", r.Type)
	case r.Type != CPU && duration != "":
		return Request{}, invalid("Only a CPU profile has a duration.", "a profile of the type %s is taken at one moment", r.Type)
	case r.Type != CPU:
		return r, nil
	}
	var err error
	r.Duration, err = time.ParseDuration(cmp.Or(duration, DefaultDuration.String()))
	if err != nil || r.Duration <= 0 || r.Duration > MaxDuration {
		return Request{}, invalid("Give a duration such as 30s, of at most "+object.Duration(MaxDuration).String()+".", "%q is not a valid duration for a CPU profile", duration)
	}
	return r, nil
}

func invalid(hint, format, value string) error {
	e := object.Errorf(object.CodeInvalid, object.Ref{}, format, value)
	e.Hint = hint
	return e
}

// Query returns the query parameters from which Parse returns r.
func (r Request) Query() url.Values {
	query := url.Values{"type": {r.Type}}
	if r.Duration != 0 {
		query.Set("duration", r.Duration.String())
	}
	return query
}

// String describes the request for the audit log, as in "cpu for 30s".
func (r Request) String() string {
	if r.Duration == 0 {
		return r.Type
	}
	return r.Type + " for " + object.Duration(r.Duration).String()
}

// Take returns a profile of this process for a request of Parse. A process can record only one CPU profile at a time, so
// a second one fails with object.CodeConflict. If ctx ends first, the recording stops and Take returns the cause.
func Take(ctx context.Context, r Request) ([]byte, error) {
	var out bytes.Buffer
	if r.Type != CPU {
		if r.Type != "goroutine" {
			runtime.GC() // memory profiles show the state after the last collection, which may be minutes old
		}
		err := pprof.Lookup(r.Type).WriteTo(&out, 0)
		return out.Bytes(), err
	}
	if pprof.StartCPUProfile(&out) != nil { // it fails for no other reason
		return nil, &object.Error{Code: object.CodeConflict, Message: "another CPU profile is being recorded",
			Hint: "Try again when it has ended. A process can record only one at a time."}
	}
	select {
	case <-time.After(r.Duration):
	case <-ctx.Done():
	}
	pprof.StopCPUProfile()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}
