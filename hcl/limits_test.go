package hcl

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// Locals that double one another come to an end.
func TestDoubled(t *testing.T) {
	text := "locals {\n  a0 = [1, format(\"%9999s\", 2)]\n"
	for i := range 40 {
		text += fmt.Sprintf("  a%d = [local.a%d, local.a%d]\n", i+1, i, i)
	}
	_, diags := Load(write(t, map[string]string{"main.hcl": text + "}\n"}), Options{})
	if len(diags) != 1 || diags[0].Summary != "Value too large" {
		t.Errorf("%+v", diags)
	}
}

// What would take hours, or all of the memory, is refused.
//
//tier:long
func TestTooMuch(t *testing.T) {
	dir, err := filepath.Abs("testdata/functions")
	if err != nil {
		t.Fatal(err)
	}
	c, _ := NewConsole(dir, Options{})
	cases := map[string]string{
		`range(1000000000)`:                                            "more than 1024 values",
		`setproduct(range(1000), range(1001))`:                         "1001000 elements, and 1000000 is the most",
		`format("%1000000000d", 1)`:                                    "a width has more than 4 digits",
		`format("%d%% 20000", 7)`:                                      "",
		`formatlist("%.1000000000f", [1])`:                             "a width has more than 4 digits",
		`indent(1000000000, "a\nb")`:                                   "1907 MiB, and 64 is the most",
		`replace("aaaa", "a", format("%9999s", "a"))`:                  "",
		`replace(format("%9999s", "@"), "/@/", format("%9999s", "a"))`: "",
		`replace(format("%9999s", "@"), "/ /", format("%9999s", "a"))`: "95 MiB, and 64 is the most",
		`replace(format("%9999s", "@"), "/(.+)/", join("", [for i in range(1000) : "$${1}$${1}$${1}$${1}$${1}$${1}$${1}"]))`: "MiB, and 64 is the most",
		`tonumber("1e99999999")`:      "a number has too many digits",
		`jsondecode("[1e-99999999]")`: "a number has too many digits",
		`1e99999999`:                  "The number has too many digits",
		`pow(10, 400)`:                "a number is infinite",
		`log(0, 10)`:                  "a number is infinite",
		`"${1 / 0}"`:                  "it is divided by zero",
		`file("/dev/zero")`:           "more than 64 MiB",
		`[for a in range(90) : [for b in range(90) : a / 2]][89][0]`: "",
	}
	if !testing.Short() { // these take more than a million steps together
		cases[`[for l in [split("", format("%9000s", ""))] : [for a in l : [for b in l : a]]]`] = `"for" inside of "for" takes more than 1000000 steps here`
		cases[`[for l in [range(310)] : [for a in range(1000) : [for b in l : a]]][0][999][309]`] = ""
	}
	for text, want := range cases {
		a, diags := c.Evaluate(text)
		if want == "" && len(diags) == 0 {
			continue
		}
		if len(diags) != 1 || !strings.Contains(diags[0].Detail, want) || want == "" {
			t.Errorf("%s: %+v %+.300v", text, diags, a)
		}
	}
}
