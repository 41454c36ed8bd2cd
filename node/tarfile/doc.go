// Package tarfile writes and reads tar archives so that damage is noticed.
//
// An archive of Writer is an ordinary PAX archive that GNU tar and bsdtar extract. Its first and its last
// entry are global headers with a comment: the first marks the format, and the last has the SHA-256 of all
// bytes before it. Files with holes are stored in GNU's sparse format 1.0.
//
// Reader accepts these and all other tar archives that have their end marker, also compressed with gzip.
package tarfile

const (
	blockSize = 512

	commentKey     = "comment"
	formatComment  = "berth volume archive 2"
	checksumPrefix = "berth sha256:"
)
