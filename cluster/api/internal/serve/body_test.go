package serve

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const smallBody, largeBody = 1 << 20, 64 << 20

// A body takes memory as it comes, whatever its sender says of its length.
func TestBodiesGrowAsTheyCome(t *testing.T) {
	s := NewMemory(largeBody)
	text := `"` + strings.Repeat("0123456789", 300_000) + `"`
	for _, announced := range []int64{-1, 10, int64(len(text)), 60 << 20} {
		for _, stops := range []int{1, 1000, 100_000, len(text)} {
			r := httptest.NewRequest(http.MethodPost, "/", io.MultiReader(strings.NewReader(text[:stops]), broken{}))
			r.ContentLength = announced
			if stops == len(text) {
				r.Body = io.NopCloser(strings.NewReader(text))
			}
			b := s.Receive(httptest.NewRecorder(), r, Terms{Limits: DocumentLimits(largeBody)})
			var buf bytes.Buffer
			n, err := io.Copy(&buf, b)
			if (err == nil) != (stops == len(text)) || n != int64(stops) || buf.String() != text[:stops] {
				t.Errorf("announced %d, sent %d: %d bytes, %v", announced, stops, n, err)
			}
			if most := 4*stops + 64<<10 + 2*bytes.MinRead; buf.Cap() > most {
				t.Errorf("announced %d, sent %d: room for %d", announced, stops, buf.Cap())
			}
			if announced == int64(len(text)) && stops == len(text) && buf.Cap() > len(text)+2*bytes.MinRead {
				t.Errorf("room for %d of %d bytes", buf.Cap(), len(text))
			}
			b.done()
		}
	}
	for name, r := range map[string]*room{"arriving": s.arriving, "large": s.large, "small": s.small} {
		if !r.free.TryAcquire(r.size) {
			t.Errorf("the room for %s was not given back", name)
		}
	}
	var plain strings.Builder // no buffer: it is passed on
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(text))
	if _, err := io.Copy(&plain, s.Receive(httptest.NewRecorder(), r, Terms{Limits: DocumentLimits(largeBody)})); err != nil || plain.String() != text {
		t.Errorf("%d bytes, %v", plain.Len(), err)
	}
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, errors.New("the connection broke") }

func TestLimitsOfDocuments(t *testing.T) {
	s := NewMemory(largeBody)
	read := func(a Terms, body string) error {
		b := s.Receive(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body)), a)
		defer b.done()
		_, err := io.Copy(new(bytes.Buffer), b)
		return err
	}
	small := Terms{Limits: DocumentLimits(smallBody)}
	for name, c := range map[string]struct {
		body  string
		wrong string
	}{
		"fits":    {`{"a":["b",{}]}`, ""},
		"length":  {`"` + strings.Repeat("x", smallBody) + `"`, "larger than 1Mi"},
		"nesting": {strings.Repeat("[", deepest+1), "nested deeper than 64"},
		"deep":    {strings.Repeat("[", deepest) + strings.Repeat("]", deepest), ""},
		"names":   {`{"` + strings.Repeat("n", longestName+1) + `":1}`, "name or key of more than 1024 bytes"},
		"nodes":   {"[" + strings.Repeat("{},", smallBody/64) + "1]", "more than 16384 lists and objects"},
		"values":  {"[" + strings.Repeat("1,", smallBody/8) + "1]", "more than 131072 values"},
	} {
		err := read(small, c.body)
		if (err == nil) != (c.wrong == "") || err != nil && (!object.IsCode(err, object.CodeTooLarge) || !strings.Contains(err.Error(), c.wrong)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPlanRequestsNameTheLimitThatTheyNeed(t *testing.T) {
	limits := PlanLimits(smallBody)
	b := NewMemory(largeBody).Receive(httptest.NewRecorder(),
		httptest.NewRequest(http.MethodPost, "/", strings.NewReader("["+strings.Repeat("{},", smallBody/32)+"1]")), Terms{Limits: limits})
	defer b.done()
	_, tooMany := io.Copy(new(bytes.Buffer), b)
	for want, err := range map[string]error{"at least 3Mi": tooMany, "at least 6Mi": limits.TooLong(5 << 20)} {
		if e, ok := errors.AsType[*object.Error](err); !ok || !strings.Contains(e.Hint, want) {
			t.Errorf("got %#v, want a hint with %q", err, want)
		}
	}
}

// A sender that has stalled gives its memory to one that sends.
func TestStalledBodiesMakeRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewMemory(largeBody)
		s.arriving = newRoom(3 << 19) // a body of 1 MiB takes two thirds
		a := Terms{Limits: DocumentLimits(largeBody)}
		r, w := io.Pipe()
		request := httptest.NewRequest(http.MethodPost, "/", r)
		request.ContentLength = largeBody
		slow := s.Receive(httptest.NewRecorder(), request, a)
		ended := make(chan error, 1)
		go func() {
			_, err := io.Copy(new(bytes.Buffer), slow)
			slow.done()
			ended <- err
		}()
		if _, err := w.Write(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Millisecond) // of virtual time, in which both senders would otherwise have been silent equally long
		go func() {
			for !slow.givenUp.Load() {
				time.Sleep(time.Millisecond)
			}
			_ = w.CloseWithError(os.ErrDeadlineExceeded) // as a connection does
		}()
		text := `"` + strings.Repeat("x", 1<<20) + `"`
		other := s.Receive(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", strings.NewReader(text)), a)
		if _, err := io.Copy(new(bytes.Buffer), other); err != nil {
			t.Errorf("the one that sends: %v", err)
			slow.givenUp.Store(true) // or the test would not end
		}
		other.done()
		if err := <-ended; !object.IsCode(err, object.CodeUnavailable) {
			t.Errorf("the one that has stalled: %v", err)
		}
	})
}
