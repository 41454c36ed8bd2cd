package kubernetes

import (
	"math"
	"regexp"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

var (
	quantityForm = regexp.MustCompile(`^\+?([0-9.]+(?:[eE][-+]?[0-9]+)?)(m|k|[KMGTP]i|[MGTP]|)$`)
	factors      = map[string]float64{"m": 1e-3, "": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50}
)

// quantity reads an amount in thousandths or whole units, rounded up. An invalid one is 0 and stays unread.
func quantity(n *input.Node, perUnit float64) int64 {
	m := quantityForm.FindStringSubmatch(n.Peek())
	if m == nil {
		return 0
	}
	f, err := strconv.ParseFloat(m[1], 64)
	if f *= factors[m[2]] * perUnit; err != nil || f > 1<<62 {
		return 0
	}
	n.Done()
	const roundingError = 1e-6
	return int64(math.Ceil(f - roundingError))
}

// bytesOf reads an amount of bytes. It is empty for none.
func bytesOf(n *input.Node) draft.Text {
	if b := quantity(n, 1); b > 0 {
		return draft.Bytes(b)
	}
	return ""
}

// cpuOf reads an amount of CPU. It is empty for none.
func cpuOf(n *input.Node) draft.Text {
	if milli := quantity(n, 1000); milli > 0 {
		return draft.Text(object.CPU(milli).String())
	}
	return ""
}

// seconds returns a duration. It is empty if it is Berth's default.
func seconds(n, defaultValue int) draft.Text {
	if n == defaultValue {
		return ""
	}
	return draft.Duration(time.Duration(n) * time.Second)
}

// intOrString reads a port or a number of pods.
func intOrString(n *input.Node) draft.Expr {
	if i, ok := n.Int(); ok {
		return draft.Int(i)
	}
	return draft.Literal(n.Text())
}
