package serve

import (
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// Limits are the limits for the body of a request. docs/limits.md lists them by route.
type Limits struct {
	Length int64 // bytes
	Values int   // texts, numbers, lists and objects; 0: the body is no document
	Nodes  int   // lists and objects alone: they take the most memory
	plan   bool
}

// A document may have one value, and one list or object, for so many bytes of its greatest length.
const (
	bytesPerValue = 8
	bytesPerNode  = 64
)

// DocumentLimits returns the limits for JSON documents of up to a length.
func DocumentLimits(length int64) Limits {
	return Limits{Length: length, Values: int(min(length/bytesPerValue, 1_000_000)), Nodes: int(min(length/bytesPerNode, 200_000))}
}

// PlanLimits returns the limits for plans of up to a length, in either of their encodings.
func PlanLimits(length int64) Limits {
	return Limits{Length: length, Values: int(length / bytesPerValue), Nodes: int(length / bytesPerNode), plan: true}
}

// Limits of documents for every route.
const (
	deepest     = 64   // nesting of lists and objects
	longestName = 1024 // bytes of a member's name
)

// TooLong returns the error for a body that is longer than allowed, and has at least a length.
func (l Limits) TooLong(length int64) error {
	return l.exceeded(shape{}, length, "the body is larger than "+object.Bytes(l.Length).String())
}

func (l Limits) exceeded(x shape, length int64, message string) error {
	e := &object.Error{Code: object.CodeTooLarge, Message: message}
	if need := planLimitFor(x, length); l.plan && need > 0 {
		e.Hint = fmt.Sprintf("Split the configuration into several stacks, or start the masters with a larger --plan-limit: this request needs at least %s.", need)
	}
	return e
}

// planLimitFor returns the plan limit that admits a document and slightly larger ones, or 0 if none does.
func planLimitFor(x shape, length int64) object.Bytes {
	const mebibyte = 1 << 20
	need := max(length, int64(x.values)*bytesPerValue, int64(x.nodes)*bytesPerNode)
	if need = (need + need/100 + mebibyte) / mebibyte * mebibyte; PlanLimits(need).excess(x, length) != "" {
		return 0
	}
	return object.Bytes(need)
}

// excess returns what a document has beyond the limits, or "" if it keeps them.
func (l Limits) excess(x shape, length int64) string {
	switch {
	case x.depth > deepest:
		return fmt.Sprintf("lists and objects nested deeper than %d", deepest)
	case x.name > longestName:
		return fmt.Sprintf("a name or key of more than %d bytes", longestName)
	case length > l.Length:
		return fmt.Sprintf("%d bytes, and may have no more than %d bytes", length, l.Length)
	case x.nodes > l.Nodes:
		return fmt.Sprintf("%d lists and objects, and may have no more than %d lists and objects", x.nodes, l.Nodes)
	case x.values > l.Values:
		return fmt.Sprintf("%d values, and may have no more than %d values", x.values, l.Values)
	}
	return ""
}

// CheckApply returns an error for the author of a plan if the body that applies it would be refused with
// some more bytes. The hint names the plan limit that is needed.
func (l Limits) CheckApply(body []byte, binary bool, more int64) error {
	x, length := shapeOf(body, binary), int64(len(body))+more
	has := l.excess(x, length)
	if has == "" {
		return nil
	}
	e := &object.Error{Code: object.CodeTooLarge, Message: "the plan is too large to apply: it has " + has}
	if need := planLimitFor(x, length); need > 0 {
		e.Hint = fmt.Sprintf("To apply it at once, start the masters with --plan-limit %s or more.", need)
	}
	return e
}
