package runtime

import "regexp"

var (
	// anyURL has the scheme and the host of a URL as its groups.
	anyURL = regexp.MustCompile(`(\w+://)(?:[^/?\s"]*@)?([^/?\s"]*)(?:(?:\\"|[^\s"])*[^\s":])?`)
	// badLocation matches how net/http quotes a redirect that it cannot parse, which may be a relative one.
	badLocation = regexp.MustCompile(`(Location header) ".*`)
	// relativeURL matches how it quotes the last of too many redirects.
	relativeURL = regexp.MustCompile(`\b(Get|Head|Post) "(?:\w*[^\w:"](?:\\"|[^"])*|\w*)"`)
)

// redactedError is an error of a pull whose text has only the hosts of URLs. Registries redirect downloads to URLs
// whose query or path is signed, and those would give every reader of the pod's status access to the blob.
type redactedError struct{ cause error }

func (e redactedError) Error() string {
	text := badLocation.ReplaceAllString(e.cause.Error(), "$1")
	text = relativeURL.ReplaceAllString(text, `$1 "…"`)
	return anyURL.ReplaceAllString(text, "$1$2/…")
}

func (e redactedError) Unwrap() error { return e.cause }
