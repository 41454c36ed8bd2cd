package container

// Mount mounts a file or directory of the node, or a tmpfs, in a container.
type Mount struct {
	Source   string // path on the node, which must exist; empty for Tmpfs
	Target   string // absolute path inside the container
	ReadOnly bool
	Own      bool  // an empty Source gets the owner and mode of the image's Target, or else the container's user
	Tmpfs    bool  // use memory instead of Source; lost with the container
	Size     int64 // of Tmpfs in bytes; 0 is the kernel's default
	Mode     uint32
}
