package funcs

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/zclconf/go-cty/cty"
)

// If another compiler, platform or version of the library compresses differently, its plans restart the pods that
// read such a value.
func TestCompressedValuesAreStable(t *testing.T) {
	var long strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&long, "server %d weight=%d\n", i*i, i%7)
	}
	for text, want := range map[string]string{
		"":            "8dc73ccdd1e4888c",
		"web":         "3ed048145baf4284",
		long.String(): "9eff3ce740ca290b",
	} {
		value, err := base64GzipFunc.Call([]cty.Value{cty.StringVal(text)})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%.8x", sha256.Sum256([]byte(value.AsString()))); got != want {
			t.Errorf("the value of %.20q has the checksum %s, want %s", text, got, want)
		}
	}
}
