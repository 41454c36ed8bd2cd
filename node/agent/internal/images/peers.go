package images

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// peerStallTime is how long a peer may send nothing before the next one is asked.
const peerStallTime = 20 * time.Second

const handshakeTime = 5 * time.Second

// imagePeers reads the blobs of one imported image from other nodes.
type imagePeers struct {
	m        *Manager
	image    object.ImageRecordSpec
	routes   []peerRoute // the one that has worked last comes first
	download *download   // nil if no pod waits
}

// peerRoute leads to a peer directly, or through a master if NAT or a firewall is in between.
type peerRoute struct {
	object.ImagePeer
	byMaster bool
}

func (m *Manager) newImagePeers(c object.ImageCopy, d *download) *imagePeers {
	p := &imagePeers{m: m, image: c.Image, download: d}
	for _, byMaster := range []bool{false, true} {
		for _, i := range rand.Perm(len(c.Peers)) {
			if c.Peers[i].Node != m.cfg.Node {
				p.routes = append(p.routes, peerRoute{c.Peers[i], byMaster})
			}
		}
	}
	return p
}

// fetch tries the peers until write accepts the content of one. It returns CodeNotFound if none has the blob.
func (p *imagePeers) fetch(ctx context.Context, b container.Blob, write func(io.Reader) error) error {
	if p.download != nil {
		if err := p.download.admit(ctx); err != nil {
			return err
		}
	}
	var faults []string
	for i, route := range p.routes {
		err := p.read(ctx, route, b, write)
		if err == nil || ctx.Err() != nil || container.IsImageFault(err, container.ImageNoSpace) {
			p.routes[0], p.routes[i] = route, p.routes[0]
			return err
		}
		if p.m.cfg.Log.Warn("cannot read a blob from a peer", "peer", route.Node, "blob", b.Digest, "error", err); !route.byMaster {
			faults = append(faults, fmt.Sprintf("node %s: %v", route.Node, err))
		}
	}
	e := &object.Error{Code: object.CodeNotFound, Message: "no copy of the imported image is left",
		Hint: "If a backup includes it, wait until it is restored. Otherwise, bring back a node that has it, or import it again."}
	if slices.Sort(faults); len(faults) > 0 {
		e.Message = fmt.Sprintf("no node can deliver blob %.19s of the imported image (%s)", b.Digest, strings.Join(faults, "; "))
	}
	return e
}

func (p *imagePeers) read(ctx context.Context, route peerRoute, b container.Blob, write func(io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(peerStallTime, func() { cancel(fmt.Errorf("it has sent nothing for %s", peerStallTime)) })
	defer stalled.Stop()
	body, err := p.open(ctx, route, b.Digest)
	if err != nil {
		return err
	}
	defer body.Close()
	blobs := p.image.Import.Blobs
	earlier := object.ImageImport{Blobs: blobs[:slices.IndexFunc(blobs, func(x object.ImageBlob) bool { return x.Digest == b.Digest })]}
	done, total := int64(earlier.Size()), int64(p.image.Import.Size())
	return write(io.TeeReader(body, byteCounter(func(n int) {
		stalled.Reset(peerStallTime)
		if done += int64(n); p.download != nil {
			p.download.advance(done, total)
		}
	})))
}

// byteCounter is a writer that only reports the lengths.
type byteCounter func(int)

func (f byteCounter) Write(b []byte) (int, error) {
	f(len(b))
	return len(b), nil
}

func (p *imagePeers) open(ctx context.Context, route peerRoute, blob string) (io.ReadCloser, error) {
	query := url.Values{"image": {p.image.Digest}, "namespace": {p.image.Namespace}}
	if route.byMaster {
		return p.m.cfg.Sources.OpenBlob(ctx, route.Node, blob, query)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+route.Address+"/v1/blobs/"+blob+"?"+query.Encode(), nil)
	if err != nil {
		return nil, err
	}
	config := p.m.cfg.NodeTLS(route.Node)
	config.NextProtos = []string{"http/1.1"}
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return p.m.cfg.DialNode(ctx, route.Node, address)
		},
		TLSClientConfig: config, TLSHandshakeTimeout: handshakeTime, DisableKeepAlives: true,
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		return response.Body, nil
	}
	defer response.Body.Close()
	var body struct{ Error object.Error }
	_ = json.NewDecoder(io.LimitReader(response.Body, 4096)).Decode(&body) // the status says enough
	return nil, errors.New(cmp.Or(body.Error.Message, response.Status))
}
