// Package pathcount counts the responses of an ingress node by path, for the masters' alarms. Visitors choose the paths,
// so its memory is bounded, and it removes what looks like an identifier or a token from the names that it reports.
package pathcount

import (
	"bytes"
	"net/http"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const (
	// These limit the paths between two calls of Take. Beyond half of a limit, further paths count for their directory.
	mostPerSite = 256
	mostPerNode = 2000

	slowAfter      = 5 * time.Second
	abandonedAfter = time.Second
)

// StatusGone stands for a client that has disconnected before the response began.
const StatusGone = 499

// Request describes a request that has ended.
type Request struct {
	Method, Path string
	Status       int
	Waited       time.Duration // until the response began; 0 if that says nothing about the site
	FromPod      bool          // a pod has sent the response
	IsPage       bool          // a browser has asked for a page, so it is no long poll
}

// sample classifies the request. The result is empty if it proves nothing.
func (r *Request) sample() object.PathSample {
	x := object.PathSample{Waited: object.Duration(r.Waited)}
	isSlow := r.Waited > slowAfter
	switch {
	case r.Status >= http.StatusInternalServerError, r.Status == StatusGone && r.IsPage && isSlow:
		x.Failed, x.Status = 1, r.Status
	case r.Status == StatusGone && r.Waited >= abandonedAfter:
		x.Abandoned = 1
	case !r.isSuccess():
	case isSlow:
		x.Slow = 1
	default:
		x.Succeeded = 1
	}
	return x
}

func (r *Request) isSuccess() bool {
	if r.Status == http.StatusFound || r.Status == http.StatusSeeOther { // this is how frameworks accept a form
		return r.FromPod && r.Method == http.MethodPost
	}
	return r.Status < http.StatusMultipleChoices || r.Status == http.StatusNotModified
}

// Counter counts the requests of all sites. The zero value is ready, and its methods may be called concurrently.
type Counter struct {
	Memory

	mu    sync.Mutex
	sites map[object.Ref]map[string]*object.PathSample
	paths int
}

// Count counts a request for an ingress.
func (c *Counter) Count(site object.Ref, r Request) {
	x := r.sample()
	if x.Requests() == 0 {
		return
	}
	slot, mark := c.slotOf(site, r)
	hasWorked := slot.Load() == mark
	if x.Succeeded+x.Slow > 0 && !hasWorked {
		slot.Store(mark)
		c.changed.Store(true)
	}
	isUnavailable := !r.FromPod && r.Status == http.StatusServiceUnavailable
	if hasWorked || isUnavailable {
		x.Broken = x.Failed
	}
	var buffer [2 * longestName]byte
	name := appendName(buffer[:0], r.Method, r.Path)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.sampleOf(site, name).Add(x)
}

// sampleOf returns where a path is counted; c.mu is held.
func (c *Counter) sampleOf(site object.Ref, name []byte) *object.PathSample {
	paths := c.sites[site]
	if x := paths[string(name)]; x != nil {
		return x
	}
	if len(paths) >= mostPerSite/2 || c.paths >= mostPerNode/2 {
		name = directoryOf(name)
	}
	isFull := len(paths) >= mostPerSite || c.paths >= mostPerNode
	if isFull && paths[string(name)] == nil {
		name = nil
	}
	if x := paths[string(name)]; x != nil {
		return x
	}
	if c.sites == nil {
		c.sites = map[object.Ref]map[string]*object.PathSample{}
	}
	if paths == nil {
		paths = map[string]*object.PathSample{}
		c.sites[site] = paths
	}
	x := &object.PathSample{Of: site, Path: string(name)}
	paths[x.Path] = x
	c.paths++
	return x
}

// directoryOf returns the pattern for a path's directory. A path at the top keeps its name, because it is often the only
// one of its feature.
func directoryOf(name []byte) []byte {
	slash := bytes.LastIndexByte(name[:len(name)-1], '/')
	if slash <= bytes.IndexByte(name, '/') {
		return name
	}
	return append(name[:slash], "/*"...)
}

// Take returns the counts since its last call.
func (c *Counter) Take() (out []object.PathSample) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, paths := range c.sites {
		for _, x := range paths {
			out = append(out, *x)
		}
	}
	c.sites, c.paths = nil, 0
	return out
}
