package released

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// wireSuffix ends the names of the archives that testdata/record.sh writes.
const wireSuffix = ".wire.tgz"

// exchange is a request that a master or node of a release has received, with its response.
type exchange struct {
	Server, Sender, Role, Method, URI string
	Status                            int
	RequestHeader, ResponseHeader     http.Header

	request, response []byte // the bodies, or what followed an upgrade of the connection
	route             *route
}

func (x *exchange) String() string { return x.Server + " " + x.Method + " " + x.URI }

// route says how the exchanges of one route are encoded, and whether the tests send its requests again.
type route struct {
	pattern           string // a regular expression for the server, the method and the path without /v1
	request, response codec  // nil: no body, or one without an exported type, which TestReleasedRequests compares
	once              bool   // it changes the membership or the keys, or needs more than the recording
}

// routes has every route of the recordings. The first match counts.
var routes = []route{
	{pattern: `master POST /plans`, request: planRequest, response: binaryPlan},
	{pattern: `master POST /plan`, request: binaryPlan, response: jsonOf[object.Plan]},
	{pattern: `master POST /apply`, request: binaryPlan, response: jsonOf[object.Applied]},
	{pattern: `master POST /stacks/\w+/compare`, request: jsonOf[object.StackRequest], response: jsonOf[object.StackState]},
	{pattern: `master POST /digests`, request: jsonOf[object.DigestRequest], response: jsonOf[object.Digests]},
	{pattern: `master POST /changesets`, request: jsonOf[object.Changeset], response: jsonOf[object.Written]},
	{pattern: `master GET /watch`, response: jsonOf[object.WatchEvent]},
	{pattern: `master POST /nodes/\w+/report`, request: jsonOf[object.Report], response: jsonOf[object.ReportAnswer]},
	{pattern: `master POST /join`, request: jsonOf[object.JoinRequest], response: jsonOf[object.Joined], once: true},
	{pattern: `master POST /tokens`, request: jsonOf[object.TokenRequest], response: jsonOf[object.IssuedToken]},
	{pattern: `master POST /masters`, request: jsonOf[object.Master], once: true},
	{pattern: `master DELETE /masters/\w+`, once: true},
	{pattern: `master GET /masters`, response: jsonOf[items[object.Master]]},
	{pattern: `master POST /certificates`, request: jsonOf[object.Certificate], response: jsonOf[object.Written]},
	{pattern: `master (GET|POST) /rotations/keyring`, request: jsonOf[object.RotationRequest], response: jsonOf[object.Rotation], once: true},
	{pattern: `master POST /runs`, request: jsonOf[object.OneOff], response: jsonOf[object.Job]},
	{pattern: `master POST .*/renew`, response: jsonOf[object.IngressCertificate]},
	{pattern: `master POST .*/notifications/\w+/test`, once: true},
	{pattern: `master GET .*/statistics`, response: jsonOf[object.Statistics]},
	{pattern: `master GET .*/ingresses/\w+/secrets`, response: jsonOf[object.IngressSecrets]},
	{pattern: `master GET .*/ingresses/\w+/paths`, response: jsonOf[object.PathStatistics]},
	{pattern: `master POST .*/ingresses/\w+/resolve`, response: jsonOf[object.IngressErrors]},
	{pattern: `master GET .*/replaced-pods|node GET /replaced-pods/\w+`, response: jsonOf[object.ReplacedPods]},
	{pattern: `master GET /statistics/blocks|node GET /(access-log/.*|replaced-pods/.*/logs)`},
	{pattern: `master POST .*/runs`, request: jsonOf[object.BackupRequest], response: jsonOf[object.BackupRequest], once: true},
	{pattern: `master GET .*/store`, response: jsonOf[object.BackupAccess], once: true},
	{pattern: `master GET .*/copies`, response: jsonOf[items[object.BackupCopy]], once: true},
	{pattern: `master GET /status`, response: jsonOf[object.ClusterStatus]},
	{pattern: `master GET /rights`, response: jsonOf[object.Standing]},
	{pattern: `master GET /audit`, response: auditLog},
	{pattern: `master GET /usage`, response: jsonOf[object.Usage]},
	{pattern: `master GET /images`, response: jsonOf[object.ImagesPage]},
	{pattern: `master POST /images`, response: jsonOf[object.ImagesPage], once: true},
	{pattern: `master POST /images/resolve`, request: jsonOf[object.ImageQuestion], response: jsonOf[object.ImageAnswer]},
	{pattern: `master GET /images/needed`, response: jsonOf[object.NeededImages]},
	{pattern: `master POST /images/missing`, request: jsonOf[object.ImageBlobs], response: jsonOf[object.ImageBlobs]},
	{pattern: `master POST /images/remove`, request: jsonOf[object.ImageRemoval], response: jsonOf[object.ImageRemoval], once: true},
	{pattern: `master GET /images/source`, response: jsonOf[object.ImageCopy]},
	{pattern: `master POST /acme`, request: jsonOf[object.ACMERequest], response: jsonOf[object.ACMEAnswer]},
	{pattern: `master GET /acme/challenges/.*`, response: jsonOf[object.ACMEChallenges]},
	{pattern: `master POST /restores`, request: jsonOf[plan.DataRequest], response: jsonOf[plan.Data], once: true},
	{pattern: `master POST /keyring/reencrypt`},
	{pattern: `master GET /nodes/\w+/outages`, response: jsonOf[object.NodeOutages]},
	{pattern: `master GET /nodes/\w+/tunnel|node GET /blobs/.*`, once: true},
	{pattern: `master GET /logins/.*/reveal`, response: jsonOf[object.RegistryLogin]},
	{pattern: `master GET .*/reveal`, response: jsonOf[object.Revealed]},
	{pattern: `master GET .*/why`, response: jsonOf[object.Explanation]},
	{pattern: `master POST .*/exec`, request: jsonOf[object.CommandRequest], response: jsonOf[object.Written]},
	{pattern: `master GET .*/(exec|files)|node GET /(exec|files)/.*`, request: commandFrames, response: commandFrames, once: true},
	{pattern: `master GET .*/(healthz|index|snapshot|logs|left|keyring/public|ca)|master PUT (/rotations)?/keyring|node GET /logs/.*`},
	{pattern: `master GET .*/snapshots/.*|node GET /volumes/.*`, once: true}, // node/storage opens the released archives
	{pattern: `master GET /relay|node GET /moves/.*`, once: true},            // their packages have tests of the streams
	{pattern: `node (GET|POST) /images`, response: jsonOf[object.NodeImages]},
	{pattern: `node POST /imports|node DELETE /imports/.*`, request: imageCopy, response: jsonOf[object.NodeImages]},
	{pattern: `node GET /usage`, response: jsonOf[object.MeasuredUsage]},
	{pattern: `master GET (/namespaces/\w+)?/\w+`, response: jsonOf[object.Page]},
	{pattern: `master GET (/namespaces/\w+)?/\w+/[^/]+`, response: jsonOf[object.Any]},
	{pattern: `master PUT .*/through-\d+`, response: jsonOf[object.Written]}, // sent by curl, without meta
	{pattern: `master (PUT|DELETE) (/namespaces/\w+)?/\w+/[^/]+`, request: jsonOf[object.Any], response: jsonOf[object.Written]},
}

type items[T any] struct {
	Items []T `json:"items"`
}

// eachRecording runs a test on the exchanges of each release from a format on, in the order in which they began.
func eachRecording(t *testing.T, from int, test func(*testing.T, *storedCluster, []*exchange)) {
	for format := from; format <= len(e2e.Releases); format++ {
		t.Run("format "+strconv.Itoa(format), func(t *testing.T) {
			c := unpackStored(t, format, wireSuffix)
			test(t, c, c.exchanges())
		})
	}
}

func (c *storedCluster) exchanges() (all []*exchange) {
	var patterns []*regexp.Regexp
	for _, r := range routes {
		patterns = append(patterns, regexp.MustCompile(`^(`+r.pattern+`)$`))
	}
	files, err := filepath.Glob(c.path("wire/*.json"))
	c.check(err)
	for _, file := range files {
		read := func(suffix string) []byte {
			b, err := os.ReadFile(strings.TrimSuffix(file, ".json") + suffix)
			if !errors.Is(err, fs.ErrNotExist) {
				c.check(err)
			}
			return b
		}
		x := &exchange{request: read(".in"), response: afterUpgrade(read(".out"))}
		c.check(json.Unmarshal(read(".json"), x))
		if x.ResponseHeader.Get("Content-Encoding") == "gzip" {
			x.response = c.decompress(x.response)
		}
		name, _, _ := strings.Cut(strings.Replace(x.String(), "/v1", "", 1), "?")
		for i := 0; i < len(routes) && x.route == nil; i++ {
			if patterns[i].MatchString(name) {
				x.route = &routes[i]
			}
		}
		if x.route == nil {
			c.t.Errorf("routes has no entry for %s", name)
			continue
		}
		all = append(all, x)
	}
	if len(all) < 100 {
		c.t.Fatalf("the recording has only %d exchanges", len(all))
	}
	return all
}

func (c *storedCluster) decompress(body []byte) []byte {
	r, err := gzip.NewReader(bytes.NewReader(body))
	c.check(err)
	plain, err := io.ReadAll(r)
	c.check(err)
	return plain
}

// afterUpgrade removes the header that a handler has written itself to upgrade its connection.
func afterUpgrade(b []byte) []byte {
	if bytes.HasPrefix(b, []byte("HTTP/1.1 101 ")) {
		_, b, _ = bytes.Cut(b, []byte("\r\n\r\n"))
	}
	return b
}
