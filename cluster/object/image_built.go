package object

import "strings"

// BuiltImageHost is the host in the names of the images that Berth builds: berth.invalid/NAME:src-HASH. RFC 2606
// reserves its domain, so no registry has these images.
const BuiltImageHost = "berth.invalid"

// IsBuiltImage reports whether a reference or a repository is that of a built image, for which no registry may be asked.
func IsBuiltImage(image string) bool {
	host, _, hasHost := strings.Cut(image, "/")
	return hasHost && strings.EqualFold(host, BuiltImageHost)
}
