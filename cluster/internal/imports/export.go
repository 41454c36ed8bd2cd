package imports

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/imagearchive"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

// Export writes an image as an OCI archive. If a node fails or hangs, it continues with another one. It writes nothing
// unless a node has delivered the first blob, so that the caller can still answer with an error.
func (s *Service) Export(ctx context.Context, image object.ImageRecordSpec, w io.Writer) error {
	e := &export{agents: s.Agents, image: image, peers: Peers(s.State(), image)}
	var root bytes.Buffer
	if err := e.copyBlob(ctx, &root, image.Import.Blobs[0]); err != nil {
		return err
	}
	return imagearchive.Stream(w, image, func(w io.Writer, b object.ImageBlob) error {
		if b.Digest != image.Digest {
			return e.copyBlob(ctx, w, b)
		}
		_, err := w.Write(root.Bytes())
		return err
	})
}

// export reads the blobs of one image from nodes.
type export struct {
	agents Agents
	image  object.ImageRecordSpec
	peers  []object.ImagePeer // the next one to ask comes first
}

// copyBlob writes a blob, and returns an error unless it was complete and intact. It asks each node with a short timeout,
// and then again with a longer one, because all of them may only be busy.
func (e *export) copyBlob(ctx context.Context, w io.Writer, b object.ImageBlob) error {
	out := &blobWriter{to: w, sum: sha256.New()}
	var faults []string
	for _, timeout := range []time.Duration{timing.Heartbeat, timing.NodeTimeout} {
		faults = nil
		for range len(e.peers) {
			node := e.peers[0].Node
			err := e.continueBlob(ctx, node, out, b, timeout)
			switch {
			case out.err != nil:
				return out.err
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case err == nil && out.digest() == b.Digest:
				return nil
			case err == nil:
				return &object.Error{Code: object.CodeNotFound, Hint: "The node replaces it with the copy of another node. Try again.",
					Message: fmt.Sprintf("node %s has sent a damaged blob of the image %s", node, e.image.Names()[0])}
			}
			faults = append(faults, fmt.Sprintf("node %s: %v", node, err))
			e.peers = slices.Concat(e.peers[1:], e.peers[:1])
		}
	}
	message := "no node can deliver the image " + e.image.Names()[0]
	if len(faults) > 0 {
		message += " (" + strings.Join(faults, "; ") + ")"
	}
	return &object.Error{Code: object.CodeNotFound, Message: message, Hint: "Bring back a node that has it, or build or import it again."}
}

// continueBlob copies the part of a blob that out still lacks from a node.
func (e *export) continueBlob(ctx context.Context, node string, out *blobWriter, b object.ImageBlob, timeout time.Duration) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("it has sent nothing for %s", timeout)) })
	defer stalled.Stop()
	body, err := e.agents.OpenBlob(ctx, node, e.image, b.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	content := timedReader{body, stalled, timeout}
	if _, err := io.CopyN(io.Discard, content, out.size); err != nil {
		return err
	}
	_, err = io.CopyN(out, content, int64(b.Size)-out.size)
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// timedReader runs a timer only during reads, so that a slow receiver does not count against the sender.
type timedReader struct {
	from    io.Reader
	timer   *time.Timer
	timeout time.Duration
}

func (r timedReader) Read(p []byte) (int, error) {
	r.timer.Reset(r.timeout)
	defer r.timer.Stop()
	return r.from.Read(p)
}

// blobWriter records the size and the digest of what it has written, and the receiver's error.
type blobWriter struct {
	to   io.Writer
	sum  hash.Hash
	size int64
	err  error
}

func (w *blobWriter) Write(p []byte) (n int, _ error) {
	n, w.err = w.to.Write(p)
	w.sum.Write(p[:n])
	w.size += int64(n)
	return n, w.err
}

func (w *blobWriter) digest() string { return fmt.Sprintf("sha256:%x", w.sum.Sum(nil)) }
