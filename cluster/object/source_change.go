package object

// SourceChange is how the checkout of a plan's author differs from the source of a stack's running revision. The client
// finds it with git. Its lists are cut, and the counts are complete.
type SourceChange struct {
	Stack string `json:"stack"`
	From  string `json:"from,omitempty"` // Source.Commit of the running revision
	To    string `json:"to,omitempty"`   // that of the checkout
	// Compared is false if one of the two commits is missing, so that Added and Removed are unknown.
	Compared bool `json:"compared"`

	// Added has the new commits that change the stack's files, and Removed those that the checkout lacks, newest first.
	Added        []GitCommit `json:"added,omitempty"`
	AddedCount   int         `json:"added_count"`
	Removed      []GitCommit `json:"removed,omitempty"`
	RemovedCount int         `json:"removed_count"`

	// Uncommitted has the changed, deleted and untracked files that the plan releases, relative to the repository.
	Uncommitted      []string `json:"uncommitted,omitempty"`
	UncommittedCount int      `json:"uncommitted_count"`

	// Reason is why the author has accepted an objection. The apply of a saved plan records it.
	Reason string `json:"reason,omitempty"`
}

// GitCommit identifies a commit for a reader.
type GitCommit struct {
	ID      string `json:"id"`
	Subject string `json:"subject"`
}

// PlannedSite is a host that is served by a stack of a plan.
type PlannedSite struct {
	URL string `json:"url"`
	// Action is ActionCreate or ActionDelete if the plan adds or removes the site, and otherwise empty.
	Action string `json:"action,omitempty"`
}
