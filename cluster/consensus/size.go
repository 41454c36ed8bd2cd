package consensus

// MaxChangeset is the size of the largest encoded changeset that masters accept, in bytes.
const MaxChangeset = maxStaged
