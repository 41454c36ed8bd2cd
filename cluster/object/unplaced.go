package object

import "strings"

// The parts of Unplaced.Reason that name a cause which smaller requests do not remove.
const (
	UnplacedNoRoom   = "no room for its volumes"
	UnplacedApart    = "its volumes are on different nodes"
	UnplacedTogether = "its new volumes belong elsewhere"
	UnplacedQuota    = "the quota of namespace"
	UnplacedNoDevice = "without the device "
	UnplacedDevices  = "devices "
	UnplacedPlatform = "of another platform than the image"
)

// Advice returns what would give the pod a node, as the beginning of a sentence that callers can
// continue with further choices: "Lower the requests, add nodes".
func (u Unplaced) Advice() string {
	has := func(part string) bool { return strings.Contains(u.Reason, part) }
	switch {
	case has(UnplacedApart):
		return "Mount these volumes in separate workloads, copy the data to new volumes that are declared together or are on network storage"
	case has(UnplacedNoRoom):
		return "Make the new volumes smaller, free the space of destroyed volumes with berth volume purge, add disk space or nodes"
	case has(UnplacedTogether):
		return "Free capacity on a node that suits all users of these volumes, mount them in separate workloads"
	case has(UnplacedDevices):
		return "Request fewer devices, let old pods stop first with surge = 0 and unavailable = 1, add nodes that have the devices"
	case has(UnplacedNoDevice):
		return "Correct the device's name, attach it to a node"
	case has(UnplacedPlatform):
		return "Build the image for the platform of the nodes, add nodes of its platform"
	case has(UnplacedQuota):
		return "Lower the requests, raise the quota"
	}
	return "Lower the requests, add nodes"
}
