// Package tarfile writes and reads tar archives so that damage is noticed.
//
// An archive of Writer is an ordinary PAX archive that GNU tar, bsdtar and Python extract. It begins with a global
// header whose comment marks the format. A block after its end marker, where other programs stop reading, has the
// SHA-256 of all bytes before that marker. Files with holes are stored in GNU's sparse format 1.0.
//
// Reader accepts these and all other tar archives that have their end marker, also compressed with gzip.
package tarfile

const (
	blockSize = 512

	commentKey     = "comment"
	formatComment  = "berth volume archive 3"
	checksumPrefix = "berth sha256:"

	// formerComment marks the archives of earlier releases, which have their checksum in a last global header.
	formerComment = "berth volume archive 2"
)
