package container

// Mount mounts a file or directory of the node, or a tmpfs, in a container.
type Mount struct {
	Source   string // path on the node, which must exist; empty for Tmpfs
	Target   string // absolute path inside the container
	ReadOnly bool
	Own      bool   // an empty directory gets the owner and mode of the image's Target, or else the container's user
	Tmpfs    bool   // use memory instead of Source; lost with the container
	Size     int64  // of Tmpfs in bytes; 0 is the kernel's default
	Mode     uint32 // of Tmpfs; with Own or FromImage, it overrides the image's. 0 is the default.

	// Subpath is the part of Source that is mounted. Containers may have written Source, so a symbolic
	// link that leads out of it is an error.
	Subpath   string
	Directory bool // Subpath is a directory, and is created if it is missing
	FromImage bool // an empty directory is filled with the files that the image has at Target
	Owner     IDs  // with Own or FromImage, they override the image's
	Foreign   bool // nothing is created in Source, neither Subpath nor the mount points of other mounts
	NoExec    bool
	Seed      *Seed // files that are copied to Subpath

	// ImageVolumes means that the mount has no Target. It stands for one directory of Source at each
	// VOLUME path of the image that no other mount covers.
	ImageVolumes bool
}

// Seed has files that a container may change. Each is copied again only if its content here changes.
type Seed struct {
	Files map[string]string // contents by their paths in the mount's Source
	Owner IDs               // overrides the mount's
	Mode  uint32
}

// IDs are a user and a group, each of which may be left out.
type IDs struct {
	UID, GID       int
	HasUID, HasGID bool
}
