package pathcount

import (
	"net/http"
	"strings"
	"unicode"
)

const (
	longestName = 100
	// longestWord is the length beyond which a run of letters is probably a token.
	longestWord = 19
)

// appendName appends the name under which a request is reported, such as "POST /orders/*/pay". path begins with a slash.
func appendName(name []byte, method, path string) []byte {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions:
	default:
		method = "OTHER"
	}
	name = append(name, method...)
	name = append(name, ' ')
	for segment := range strings.SplitSeq(path[1:], "/") {
		if !isWords(segment) && !isVersion(segment) {
			segment = "*"
		}
		if len(name)+len(segment) > longestName {
			return append(name, "/*"...)
		}
		name = append(name, '/')
		name = append(name, segment...)
	}
	return name
}

func isWords(segment string) bool {
	letters := 0
	for _, r := range segment {
		switch {
		case r == '-' || r == '_' || r == '.':
			letters = 0
		case unicode.IsLetter(r) && letters < longestWord:
			letters++
		default:
			return false
		}
	}
	return true
}

func isVersion(segment string) bool {
	return len(segment) == len("v1") && segment[0] == 'v' && '0' <= segment[1] && segment[1] <= '9'
}
