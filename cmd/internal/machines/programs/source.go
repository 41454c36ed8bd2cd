package programs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

const (
	downloadTimeout = 15 * time.Minute
	maxRedirects    = 10
)

// source is either a directory or a URL with the output of make release.
type source struct {
	dir string
	url *url.URL
	// optional means that the user has not chosen this source, so the search continues if it is unreachable.
	optional bool
}

func parseSource(configDir, text string) (source, error) {
	if filepath.IsAbs(text) {
		return source{dir: text}, nil
	}
	if !strings.Contains(text, "://") {
		return source{dir: filepath.Join(configDir, text)}, nil
	}
	u, err := url.Parse(text)
	if err != nil || !secure(u) {
		return source{}, &object.Error{Code: object.CodeInvalid, Message: "programs is neither a directory nor an https:// URL",
			Hint: "Machines run these programs as root, so http:// is accepted only for loopback addresses."}
	}
	return source{url: u}, nil
}

func secure(u *url.URL) bool {
	loopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return u.Scheme == "https" || u.Scheme == "http" && loopback
}

// describe returns the location of a file, without the parts of a URL that may be credentials.
func (s source) describe(file string) string {
	if s.url == nil {
		return filepath.Join(s.dir, file)
	}
	public := url.URL{Scheme: s.url.Scheme, Host: s.url.Host, Path: s.url.Path}
	return public.JoinPath(file).String()
}

func (s source) unreadable(file, reason string) error {
	if s.optional {
		return noMatch(fmt.Sprintf("Cannot download %s: %s.", s.describe(file), reason))
	}
	return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("cannot read %s: %s", s.describe(file), reason),
		Hint: "In the machines block, programs must be a directory or URL with the output of make release."}
}

func (s source) open(ctx context.Context, file string) (io.ReadCloser, error) {
	if s.url == nil {
		content, err := os.Open(filepath.Join(s.dir, file))
		if err != nil {
			return nil, s.unreadable(file, errors.Unwrap(err).Error())
		}
		return content, nil
	}
	location := s.url.JoinPath(file)
	location.RawPath = strings.ReplaceAll(location.EscapedPath(), "+", "%2B") // S3 reads a plus sign as a space
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, location.String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept-Encoding", "identity") // the checksum is that of the compressed archive
	client := http.Client{Timeout: downloadTimeout, CheckRedirect: checkRedirect}
	response, err := client.Do(request)
	if err != nil {
		return nil, s.unreadable(file, errors.Unwrap(err).Error()) // the outer error has the whole URL
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, s.unreadable(file, fmt.Sprintf("the server answered with status %d", response.StatusCode))
	}
	return response.Body, nil
}

func checkRedirect(next *http.Request, earlier []*http.Request) error {
	if !secure(next.URL) {
		return errors.New("the server redirects to a URL without HTTPS")
	}
	if len(earlier) >= maxRedirects {
		return errors.New("the server redirects too often")
	}
	return nil
}

// fetch returns the path of a local file with the pinned checksum.
func (f *Finder) fetch(ctx context.Context, from source, pin hcl.LockedProgram) (string, error) {
	if from.url == nil {
		return filepath.Join(from.dir, pin.File), from.copyVerified(ctx, io.Discard, pin)
	}
	dir, err := cacheDir()
	if err != nil {
		return "", err
	}
	cache, path := source{dir: dir}, filepath.Join(dir, pin.File)
	if cache.copyVerified(ctx, io.Discard, pin) == nil {
		return path, nil
	}
	f.report("Downloading %s.", from.describe(pin.File))
	return path, durable.Write(path, 0o600, func(w io.Writer) error { return from.copyVerified(ctx, w, pin) })
}

// copyVerified copies a file, and returns an error unless it had the pinned checksum.
func (s source) copyVerified(ctx context.Context, w io.Writer, pin hcl.LockedProgram) error {
	content, err := s.open(ctx, pin.File)
	if err != nil {
		return err
	}
	defer content.Close()
	sum, err := checksum(io.TeeReader(io.LimitReader(content, maxSize), w))
	if err != nil {
		return fmt.Errorf("cannot copy %s: %w", s.describe(pin.File), err)
	}
	if hashPrefix+sum != pin.Hash {
		return &object.Error{Code: object.CodeInvalid,
			Message: fmt.Sprintf("%s has the checksum %s, but %s pins %s", s.describe(pin.File), hashPrefix+sum, hcl.LockFile, pin.Hash),
			Hint:    "The file is damaged or was replaced. If you trust the new file, remove the program blocks from " + hcl.LockFile + " and plan again."}
	}
	return nil
}
