package object

import (
	"regexp"
	"strings"
)

// userinfo is what stands between :// and the last @ of an address.
var userinfo = regexp.MustCompile(`([a-zA-Z][a-zA-Z0-9+.-]*://)([^/?#\s"'` + "`" + `\\]+)@`)

var (
	// urlWithQuery matches a URL with a query, without the punctuation that follows it.
	urlWithQuery = onDemand(`://[^?\s"]*\?[^\s"]*[^\s"':,.;)]`)
	// grantsAccess matches the parameters by which stores, CDNs and git servers sign a URL.
	grantsAccess = onDemand(`(?i)(sig|token|key|hmac|jwt|verify|auth|secret|passw|credential|expires)[\w-]*=`)
)

// HideCredentials returns a text in which "…" stands for the user and password of each URL, and for the query of
// each signed URL. The user of ssh:// without a password is part of the address and stays.
func HideCredentials(text string) string {
	return hideCredentials(text, func(string) string { return "…" })
}

// MaskCredentials does the same with a star for each character, so that columns stay.
func MaskCredentials(text string) string {
	return hideCredentials(text, func(s string) string { return strings.Repeat("*", len([]rune(s))) })
}

func hideCredentials(text string, instead func(string) string) string {
	if !strings.Contains(text, "://") {
		return text
	}
	text = urlWithQuery().ReplaceAllStringFunc(text, func(found string) string {
		address, query, _ := strings.Cut(found, "?")
		if !grantsAccess().MatchString(query) {
			return found
		}
		return address + "?" + instead(query)
	})
	return userinfo.ReplaceAllStringFunc(text, func(found string) string {
		m := userinfo.FindStringSubmatch(found)
		if strings.HasSuffix(m[1], "ssh://") && !strings.Contains(m[2], ":") {
			return found
		}
		return m[1] + instead(m[2]) + "@"
	})
}
