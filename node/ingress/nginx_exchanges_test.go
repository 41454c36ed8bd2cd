package ingress

import "strings"

// comparedExchange is a case from RFC 9110 or 9112. Each line feed stands for CR LF, and an empty message for a simple one.
type comparedExchange struct {
	request, response string
	// If Berth differs from nginx, instead is a part of what client and server must see.
	instead, because string
}

func head(lines ...string) string { return strings.Join(lines, "\n") + "\n\n" }

func sends(methodAndTarget string, headers ...string) string {
	return head(append([]string{methodAndTarget + " HTTP/1.1", "Host: " + shop}, headers...)...)
}

func gets(target string, headers ...string) string { return sends("GET "+target, headers...) }

func answers(status string, headers ...string) string {
	return head(append([]string{"HTTP/1.1 " + status, "Content-Length: 3"}, headers...)...) + "<p>"
}

const (
	inChunks = "Transfer-Encoding: chunked"
	okLine   = "HTTP/1.1 200 OK"
)

var comparedExchanges = map[string]comparedExchange{
	// Targets
	"escaped slash":         {request: gets("/a%2Fb")},
	"escapes in lower case": {request: gets("/%c3%a4%7e")},
	"escaped percent sign":  {request: gets("/100%25%2520")},
	"repeated slashes":      {request: gets("//a///b/")},
	"delimiters in a path":  {request: gets("/a;b=c,d+e:f@g!$&'()*")},
	"brackets in a path":    {request: gets("/[id]/a%2Fb")},
	"empty query":           {request: gets("/a?")},
	"irregular query":       {request: gets("/?a=1;b=%zz&&c[]=|")},
	"invalid escape":        {request: gets("/%zz")},
	"path above the root":   {request: gets("/../a")},
	"absolute form":         {request: gets("http://shop.example/a?b")},
	"long target":           {request: gets("/" + strings.Repeat("a", 7000))},

	// Methods and request headers
	"HEAD":                    {request: sends("HEAD /"), response: head(okLine, "Content-Length: 70")},
	"OPTIONS":                 {request: sends("OPTIONS /"), response: head("HTTP/1.1 204 No Content", "Allow: GET")},
	"extension method":        {request: sends("PROPFIND /", "Depth: 1")},
	"HTTP/1.0 client":         {request: head("GET / HTTP/1.0", "Host: "+shop), response: head(okLine, inChunks) + "1\na\n0\n\n"},
	"no host":                 {request: head("GET / HTTP/1.1")},
	"two hosts":               {request: gets("/", "Host: other.example")},
	"repeated header":         {request: gets("/", "Accept: a/b", "Accept: c/d")},
	"empty header":            {request: gets("/", "X-Empty:")},
	"blanks around a value":   {request: gets("/", "X-Note:   a  b  ")},
	"Latin-1 in a value":      {request: gets("/", "X-Note: \xe4")},
	"blank before a colon":    {request: gets("/", "X-Note : a")},
	"irregular cookies":       {request: gets("/", `Cookie: a={"b": 1};c; d==`)},
	"credentials":             {request: gets("/", "Authorization: Bearer a")},
	"forged origin":           {request: gets("/", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-Proto: https", "X-Forwarded-Host: a", "X-Real-Ip: 192.0.2.1")},
	"origin with underscores": {request: gets("/", "X_Forwarded_For: 192.0.2.1", "X-Real_IP: 192.0.2.1")},
	"origin as a hop header":  {request: gets("/", "Connection: X-Forwarded-For")},
	"Keep-Alive":              {request: gets("/", "Connection: keep-alive", "Keep-Alive: timeout=5")},

	// Request bodies
	"POST":               {request: sends("POST /", "Content-Length: 3") + "a=b"},
	"empty POST":         {request: sends("POST /", "Content-Length: 0")},
	"GET with a body":    {request: gets("/", "Content-Length: 2") + "{}"},
	"DELETE with a body": {request: sends("DELETE /", "Content-Length: 2") + "{}"},
	"chunks":             {request: sends("PUT /", inChunks) + "1\na\n2\nbc\n0\n\n"},
	"no chunks":          {request: sends("POST /", inChunks) + "0\n\n"},
	"chunk extension":    {request: sends("POST /", inChunks) + "1;x=y\na\n0\n\n"},
	"invalid chunk":      {request: sends("POST /", inChunks) + "z\na\n0\n\n"},
	"two lengths":        {request: sends("POST /", "Content-Length: 1", "Content-Length: 2") + "ab"},
	"negative length":    {request: sends("POST /", "Content-Length: -1")},
	"unknown coding":     {request: sends("POST /", "Transfer-Encoding: other")},
	"100-continue":       {request: sends("POST /", "Expect: 100-continue", "Content-Length: 1") + "a"},

	// Responses
	"no content type":       {response: answers("200 OK", "X-Content-Type-Options: nosniff")},
	"type without charset":  {response: answers("200 OK", "Content-Type: text/css")},
	"several cookies":       {response: answers("200 OK", "Set-Cookie: a=1; Expires=Fri, 01 Jan 2038 00:00:00 GMT", "Set-Cookie: b=2")},
	"escapes in a redirect": {response: answers("302 Found", "Location: https://other.example/a%2Fb?c=%26#d")},
	"relative redirect":     {response: answers("303 See Other", "Location: ../a")},
	"not modified":          {request: gets("/", `If-None-Match: W/"a"`), response: head("HTTP/1.1 304 Not Modified", `ETag: W/"a"`)},
	"range":                 {request: gets("/", "Range: bytes=1-3"), response: answers("206 Partial Content", "Content-Range: bytes 1-3/9")},
	"content coding":        {response: answers("200 OK", "Content-Encoding: gzip")},
	"challenges":            {response: answers("401 Unauthorized", "WWW-Authenticate: Basic", "WWW-Authenticate: Bearer")},
	"error of the server":   {response: answers("503 Busy", "Retry-After: 3")},
	"unknown status":        {response: answers("299 Fine")},
	"no reason phrase":      {response: answers("200 ")},
	"UTF-8 in a file name":  {response: answers("200 OK", `Content-Disposition: attachment; filename="ä.txt"`)},
	"chunked response":      {response: head(okLine, inChunks) + "1\na\n2\nbc\n0\n\n"},
	"ended by closing":      {response: head("HTTP/1.0 200 OK") + "abc"},
	"response is too short": {response: head(okLine, "Content-Length: 9") + "abc"},
	"last chunk is missing": {response: head(okLine, inChunks) + "1\na\n"},
	"head is cut":           {response: okLine + "\nX-No"},

	// Intended differences
	"dot segment": {
		request: gets("/a/../b"),
		instead: "the proxy's 400",
		because: "A pod might resolve it to a path that has other rules.",
	},
	"bar in a path": {
		request: gets("/a|b^c/d%2Fe"),
		instead: "GET /a%7Cb%5Ec/d%2Fe,",
		because: "A URL cannot contain these characters, and their escapes mean the same.",
	},
	"UTF-8 in a path": {
		request: gets("/ä"),
		instead: "GET /%C3%A4,",
		because: "A URL cannot contain these bytes, and their escapes mean the same.",
	},
	"escaped NUL": {
		request: gets("/a%00"),
		instead: "GET /a%00,",
		because: "The URL is valid, and the ingress opens no file by its name.",
	},
	"hop header": {
		request: gets("/", "Connection: X-Hop", "X-Hop: a"),
		instead: `map["X-Forwarded-For":["127.0.0.1"] "X-Forwarded-Host":["shop.example"] "X-Forwarded-Proto":["http"] "X-Real-Ip"`,
		because: "RFC 9110, section 7.6.1, requires its removal.",
	},
	"length beside chunks": {
		request: sends("POST /", inChunks, "Content-Length: 4") + "1\na\n0\n\n",
		instead: `"Content-Length":["1"]`,
		because: "RFC 9112, section 6.3, lets a proxy forward it without the received length.",
	},
	"request trailer": {
		request: sends("POST /", inChunks, "Trailer: Sum") + "1\na\n0\nSum: 1\n\n",
		instead: `"Sum":["1"]`,
		because: "nginx drops trailers.",
	},
	"response trailer": {
		response: head(okLine, inChunks, "Trailer: Sum") + "1\na\n0\nSum: 1\n\n",
		instead:  `"Sum":["1"]`,
		because:  "nginx drops trailers.",
	},
	"two response lengths": {
		response: answers("200 OK", "Content-Length: 4"),
		instead:  "the proxy's 502",
		because:  "RFC 9112, section 6.3, requires that status, which nginx 1.22 does not send.",
	},
}
