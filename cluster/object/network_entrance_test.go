package object

import (
	"strings"
	"testing"
)

func TestEntranceIsValidated(t *testing.T) {
	for entries, want := range map[string]string{
		"192.0.2.80,2001:db8::80,lb-1.example,balancer": "",

		"":                              "not an IP address",
		"192.0.2.800":                   "not an IP address",
		"192.0.2.80/24":                 "not an IP address",
		"lb.example:443":                "not an IP address",
		"*.example":                     "not an IP address",
		strings.Repeat("a.", 127) + "a": "not an IP address",
		"0.0.0.0":                       "cannot connect",
		"127.0.0.1":                     "cannot connect",
		"2001:db8::80%eth0":             "cannot connect",
		"10.79.0.5":                     "range of the pods or the services",
		"lb.example,lb.example":         "listed twice",
		strings.Repeat("a,", 16) + "a":  "at most 16",
	} {
		_, err := FoundNetwork(NetworkSpec{Entrance: strings.Split(entries, ",")})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("entrance %q: got the error %v, want %q", entries, err, want)
		}
	}
}
