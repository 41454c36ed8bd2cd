package released

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// TestReleasedEncodings reads every recorded request and response, and writes it again for its release. If the result
// is the same, this program understands what the release sends, and the release understands what this program sends.
func TestReleasedEncodings(t *testing.T) {
	eachRecording(t, 1, func(t *testing.T, c *storedCluster, all []*exchange) {
		failed := map[*route]bool{}
		for _, x := range all {
			response := x.route.response
			if x.Status >= http.StatusBadRequest {
				response = jsonOf[refusal]
			}
			if err := errors.Join(x.route.request.check(x.request, c.format), response.check(x.response, c.format)); err != nil && !failed[x.route] {
				failed[x.route] = true
				t.Errorf("%s: %v", x, err)
			}
		}
	})
}

type refusal struct {
	Error *object.Error `json:"error"`
}

// codec decodes a body and encodes it for a format. It returns an error unless that gives the same body.
type codec func(body []byte, format int) error

func (c codec) check(body []byte, format int) error {
	if c == nil || len(body) == 0 {
		return nil
	}
	return c(body, format)
}

// jsonOf is the codec of one or more JSON values of a type.
func jsonOf[T any](body []byte, format int) error {
	for values := json.NewDecoder(bytes.NewReader(body)); values.More(); {
		var recorded json.RawMessage
		var v T
		if err := errors.Join(values.Decode(&recorded), json.Unmarshal(recorded, &v)); err != nil {
			return err
		}
		written, err := json.Marshal(object.As(&v, format))
		if bytes.Equal(recorded, written) {
			continue
		}
		var was, is any
		if err := errors.Join(err, json.Unmarshal(recorded, &was), json.Unmarshal(written, &is)); err != nil {
			return err
		}
		if diff := cmp.Diff(was, is); diff != "" {
			return fmt.Errorf("%T differs (- recorded, + written):\n%s", v, diff)
		}
	}
	return nil
}

func auditLog(body []byte, format int) error {
	last := bytes.LastIndexByte(bytes.TrimSpace(body), '\n') + 1
	return errors.Join(jsonOf[object.AuditEntry](body[:last], format), jsonOf[object.AuditEnd](body[last:], format))
}

// imageCopy is the codec of the JSON value that precedes the blobs of an image.
func imageCopy(body []byte, format int) error {
	var head json.RawMessage
	if err := json.NewDecoder(bytes.NewReader(body)).Decode(&head); err != nil {
		return err
	}
	return jsonOf[object.ImageCopy](head, format)
}

func planRequest(body []byte, format int) error {
	r, err := plan.Decode(body, object.InOrder, func(string, object.Ref, []byte) object.Object { return nil })
	if err != nil {
		return err
	}
	written, err := plan.EncodeFor(r, format)
	return errors.Join(err, sameBytes(body, written))
}

// binaryPlan requires the same bytes, because the seal of a plan is computed over them.
func binaryPlan(body []byte, format int) error {
	r, err := object.DecodeApply(body, object.InOrder)
	if err != nil {
		return err
	}
	written, err := object.EncodeApply(object.As(r, format), object.InOrder)
	return errors.Join(err, sameBytes(body, written))
}

func sameBytes(recorded, written []byte) error {
	if bytes.Equal(recorded, written) {
		return nil
	}
	return fmt.Errorf("the bytes differ (- recorded, + written):\n%.2000s", cmp.Diff(recorded, written))
}

// commandFrames is the codec of the WebSocket frames of exec and cp (RFC 6455, section 5.2). Clients mask theirs.
func commandFrames(body []byte, format int) error {
	const textFrame, binaryFrame, longLength = 1, 2, 126
	for in := bytes.NewBuffer(body); in.Len() >= 2; {
		head, mask := in.Next(2), make([]byte, 4)
		kind, fromClient, length := head[0]&0x0f, head[1]&0x80 != 0, int(head[1]&0x7f)
		if length == longLength {
			length = int(binary.BigEndian.Uint16(in.Next(2)))
		}
		if fromClient {
			mask = in.Next(4)
		}
		payload := make([]byte, length)
		if _, err := io.ReadFull(in, payload); err != nil {
			return err
		}
		for i := range payload {
			payload[i] ^= mask[i%4]
		}
		switch kind {
		case textFrame:
			if err := jsonOf[object.CommandMessage](payload, format); err != nil {
				return err
			}
		case binaryFrame:
			if s := payload[0]; fromClient && s != object.StreamInput || !fromClient && s != object.StreamOutput && s != object.StreamErrors {
				return fmt.Errorf("there is no stream %d in this direction", s)
			}
		}
	}
	return nil
}
