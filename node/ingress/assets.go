package ingress

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/node/internal/assetstore"
)

// A page names its scripts and style sheets by their content, so only its own version has them. With keep_assets, a
// pod's 404 for such a file is not final. Pages are never requested twice, so a broken one stays visible.

var assetLimits = assetstore.Limits{Each: 8 << 20, Disk: 256 << 20, Memory: 32 << 20}

var (
	// storedTypes come from builds. Images may be uploads, which must not return after their deletion.
	storedTypes = []string{".js", ".mjs", ".css", ".wasm", ".woff", ".woff2", ".ttf", ".otf"}
	assetTypes  = append([]string{".png", ".jpg", ".jpeg", ".gif", ".svg", ".webp", ".avif", ".ico"}, storedTypes...)
)

func (x *exchange) hasType(extensions []string) bool {
	return slices.Contains(extensions, filepath.Ext(x.path))
}

func (x *exchange) wantsAsset(out *http.Request) bool {
	reads := out.Method == http.MethodGet || out.Method == http.MethodHead
	return x.route.keepAssets && reads && out.Body == nil && x.hasType(assetTypes)
}

func isHTML(res *http.Response) bool {
	return strings.HasPrefix(res.Header.Get("Content-Type"), "text/html")
}

// lacksAsset also recognizes single-page applications, which answer every unknown path with their page.
func lacksAsset(res *http.Response) bool {
	return res.StatusCode == http.StatusNotFound || res.StatusCode == http.StatusOK && isHTML(res)
}

func hasAsset(res *http.Response) bool {
	return slices.Contains([]int{http.StatusOK, http.StatusPartialContent, http.StatusNotModified}, res.StatusCode) && !isHTML(res)
}

// findAsset returns the response of the first pod, unless that lacks an asset which another version or the store has.
func (x *exchange) findAsset(out *http.Request, first *http.Response) *http.Response {
	if !lacksAsset(first) {
		x.keepAsset(first)
		return first
	}
	found := x.askOtherVersions(out)
	if found == nil {
		found = x.storedAsset(out)
	}
	if found == nil {
		return first
	}
	x.podStatus = first.StatusCode
	_ = first.Body.Close() // it was only read
	return found
}

// askOtherVersions asks one pod of each version to which the weights could have sent the request.
func (x *exchange) askOtherVersions(out *http.Request) *http.Response {
	const mostVersions = 4 // pods without a replica set each look like a version
	asked := []string{x.to.up.revision}
	for _, s := range x.chosen.shares {
		for _, t := range s.targets {
			isCandidate := s.weight > 0 && !t.up.unreachable.Load() && !slices.Contains(asked, t.up.revision)
			if !isCandidate || len(asked) == mostVersions || !t.up.acquire() {
				continue
			}
			asked = append(asked, t.up.revision)
			if res := x.askForAsset(out, t.up); res != nil {
				x.lender = t.up
				return res
			}
			t.up.release()
		}
	}
	return nil
}

func (x *exchange) askForAsset(out *http.Request, up *upstream) *http.Response {
	again := out.Clone(out.Context())
	again.URL.Host = up.key.address
	res, err := up.roundTrip(x.s.life, again)
	if err != nil {
		return nil
	}
	if !hasAsset(res) {
		_ = res.Body.Close() // it was only read
		return nil
	}
	x.keepAsset(res)
	return res
}

// assetKey separates ingresses, also from their successors of the same name, and the services that rules choose between.
func (x *exchange) assetKey(encoding string) string {
	f := x.route.front
	return fmt.Sprintf("%s %d %s %q %q %q", f.name, f.created, x.chosen.service, x.host, x.r.URL.EscapedPath(), encoding)
}

func (x *exchange) keepAsset(res *http.Response) {
	if x.s.assets == nil || !x.hasType(storedTypes) {
		return
	}
	isPlainRequest := x.r.Method == http.MethodGet && x.r.URL.RawQuery == "" && x.r.Header.Get("Authorization") == ""
	isFile := res.StatusCode == http.StatusOK && !isEventStream(res.Header)
	hasKnownEnd := res.ContentLength >= 0 || len(res.TransferEncoding) > 0 || res.ProtoMajor > 1
	if isPlainRequest && isFile && hasKnownEnd && isPublicAndImmutable(res.Header) {
		x.s.assets.Keep(x.assetKey(res.Header.Get("Content-Encoding")), res)
	}
}

// storedAsset returns a copy in an encoding that the client accepts, or nil.
func (x *exchange) storedAsset(out *http.Request) *http.Response {
	if x.s.assets == nil {
		return nil
	}
	for _, encoding := range []string{"br", "zstd", "gzip", ""} {
		if encoding != "" && !slices.Contains(elements(x.r.Header, "Accept-Encoding"), encoding) {
			continue
		}
		if res := x.s.assets.Get(x.assetKey(encoding), out); res != nil {
			return res
		}
	}
	return nil
}

// isPublicAndImmutable reports whether a response is the same for every client, and for ever.
func isPublicAndImmutable(h http.Header) bool {
	const year = 365 * 24 * time.Hour
	varies := slices.ContainsFunc(elements(h, "Vary"), func(name string) bool { return name != "accept-encoding" })
	if varies || len(h["Set-Cookie"]) > 0 || !isForSharedCaches(h) {
		return false
	}
	return slices.ContainsFunc(elements(h, "Cache-Control"), func(directive string) bool {
		age, _ := strconv.Atoi(strings.TrimPrefix(directive, "max-age="))
		return directive == "immutable" || age >= seconds(year)
	})
}

// elements returns the elements of a header that is a list, in lower case.
func elements(h http.Header, name string) []string {
	return strings.FieldsFunc(strings.ToLower(strings.Join(h.Values(name), ",")), func(r rune) bool { return r == ',' || r == ' ' || r == '\t' })
}
