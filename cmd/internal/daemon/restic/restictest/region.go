package restictest

import (
	"encoding/xml"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
)

// Region is where the server's buckets are. It differs from the region that clients assume if they know none.
const Region = "eu-central-1"

// signedRegion matches the scope of a signature of version 4, which is KEY/DATE/REGION/s3/aws4_request.
var signedRegion = regexp.MustCompile(`([^/]*)/s3/aws4_request`)

// checkRegion returns a proxy that adds Amazon's handling of regions to rclone, which accepts a signature for any.
func checkRegion(rclone *url.URL) http.Handler {
	forward := httputil.NewSingleHostReverseProxy(rclone)
	forward.Transport = &http.Transport{DisableCompression: true}
	forward.ErrorLog = log.New(io.Discard, "", 0) // tests interrupt clients and stop the server
	forward.ModifyResponse = addLocation
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		scope := signedRegion.FindStringSubmatch(r.Header.Get("Authorization") + r.URL.Query().Get("X-Amz-Credential"))
		switch {
		case scope == nil: // rclone refuses a request without a signature
		case scope[1] == Region:
		case scope[1] == "us-east-1" && asksForLocation(r): // this is how a client learns the region
		default:
			refuseRegion(w, scope[1])
			return
		}
		forward.ServeHTTP(w, r)
	})
}

func asksForLocation(r *http.Request) bool {
	return r.Method == http.MethodGet && r.URL.Query().Has("location")
}

// addLocation replaces rclone's empty location, after rclone has checked the signature and found the bucket.
func addLocation(response *http.Response) error {
	if response.StatusCode != http.StatusOK || !asksForLocation(response.Request) {
		return nil
	}
	response.Body.Close()
	location := `<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/">` + Region + "</LocationConstraint>"
	response.Body = io.NopCloser(strings.NewReader(xml.Header + location))
	response.Header.Del("Content-Length")
	return nil
}

func refuseRegion(w http.ResponseWriter, signed string) {
	w.Header().Set("Content-Type", "application/xml")
	w.Header().Set("X-Amz-Bucket-Region", Region)
	w.WriteHeader(http.StatusBadRequest)
	message := fmt.Sprintf("The authorization header is malformed; the region '%s' is wrong; expecting '%s'", signed, Region)
	fmt.Fprintf(w, "%s<Error><Code>AuthorizationHeaderMalformed</Code><Message>%s</Message><Region>%s</Region></Error>", xml.Header, message, Region)
}
