package restic

import (
	"bytes"
	"context"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// confirmAbsent returns nil if an S3 service itself says that the repository does not exist. restic asks with a HEAD
// request, whose response has no body, so it takes the 404 of any proxy or web server for "no such key".
func (r Repository) confirmAbsent(ctx context.Context) error {
	endpoint, s3 := r.endpoint()
	if !s3 {
		return nil
	}
	scheme, host, _ := strings.Cut(endpoint, "://")
	_, location, _ := strings.Cut(r.Access.Repository, host+"/")
	bucket, prefix, _ := strings.Cut(location, "/")
	// restic uses the same library, so both find the bucket's region and host name in the same way.
	service, err := minio.NewCore(host, &minio.Options{
		Creds:      credentials.NewStaticV4(r.Access.AccessKeyID, r.Access.SecretAccessKey, ""),
		Secure:     scheme == "https",
		Region:     r.Access.Region,
		Transport:  strictNotFound{r.transport()},
		MaxRetries: 1,
	})
	if err != nil {
		return r.fail(Unreachable, err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	config, _, _, err := service.GetObject(ctx, bucket, path.Join(prefix, "config"), minio.GetObjectOptions{})
	if err == nil {
		config.Close()
		return r.fail(Refused, "it reported the repository as missing, although it exists")
	}
	if minio.ToErrorResponse(err).StatusCode == http.StatusUnauthorized {
		return r.fail(Denied, "401 Unauthorized: "+err.Error())
	}
	if answer := minio.ToErrorResponse(err); answer.Code == minio.AuthorizationHeaderMalformed && answer.Region != "" {
		failure := r.fail(Denied, err.Error())
		failure.Hint = "Correct the region, or leave it out, so that Berth takes it from the endpoint or the bucket."
		return failure
	}
	if meansAbsent(minio.ToErrorResponse(err).Code) {
		return nil
	}
	return r.fail(Refused, err.Error())
}

func meansAbsent(code string) bool { return code == "NoSuchKey" || code == "NoSuchBucket" }

// strictNotFound turns a 404 response into an error unless its body says what is absent. The S3 client would make up
// the missing error code.
type strictNotFound struct{ next http.RoundTripper }

func (t strictNotFound) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err != nil || response.StatusCode != http.StatusNotFound {
		return response, err
	}
	defer response.Body.Close()
	const longest = 64 << 10
	body, err := io.ReadAll(io.LimitReader(response.Body, longest))
	if err != nil {
		return nil, err
	}
	var answer minio.ErrorResponse
	if xml.Unmarshal(body, &answer) != nil || !meansAbsent(answer.Code) {
		return nil, errors.New("404 Not Found without the S3 code NoSuchKey or NoSuchBucket, as from a proxy or a wrong endpoint")
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
