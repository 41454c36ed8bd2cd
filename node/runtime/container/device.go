package container

// Device is a device file of the node, or a directory of them, that a container can read and write.
type Device struct {
	Source string // on the node; links are followed
	Target string // in the container
}

// Devices are the devices of a machine. All lists are sorted.
type Devices struct {
	Paths   []string // the device files below /dev, and the links to them
	Counted []string // one CDI name for each distinct device
	Aliases []string // the other CDI names
}
