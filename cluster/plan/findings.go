package plan

// Codes of the findings about a plan that the masters act on. docs/reference/findings.md lists all codes.
const (
	// FindingReplacesRollout means that the plan takes the place of an unfinished revision.
	FindingReplacesRollout = "replaces_rollout"
	// FindingWritesGivenUp means that the configuration gives up the volume with a set's latest writes. Its address is
	// that of the volume.
	FindingWritesGivenUp = "writes_given_up"
)
