package object

import (
	"path"
	"strings"
	"time"
)

// DefaultClass is the class of volumes that name none. Without a volume_class of that name
// their data lies in the node's own directory for volumes.
const DefaultClass = "default"

// DefaultRetain is how long a destroyed volume can be restored where its class does not say.
const DefaultRetain = Duration(72 * time.Hour)

// VolumeClassSpec is where the data of volumes lies. Exactly one of Directory and NFS is set.
type VolumeClassSpec struct {
	Directory *DirectoryStorage `json:"directory,omitempty" hcl:"directory,block" host:"*" effect:"replaces" doc:"Stores volumes in a directory on each node, or in one that is mounted on all nodes."`
	NFS       *NFSStorage       `json:"nfs,omitempty" hcl:"nfs,block" host:"*" effect:"in_place" doc:"Stores volumes on an NFS server, which the nodes mount."`
	Enforce   bool              `json:"enforce,omitempty" hcl:"enforce" effect:"in_place" doc:"Enforces the size of volumes by storing each in a file with its own file system. Otherwise, there is only a warning at 90% usage. Applies only to new volumes on a node's disk."`
	Retain    Duration          `json:"retain" hcl:"retain" default:"72h" effect:"in_place" doc:"How long the data of a destroyed volume can be restored. It uses disk space until then."`
}

// DirectoryStorage keeps volumes in a directory.
type DirectoryStorage struct {
	Path          string `json:"path" hcl:"path,required" doc:"Existing directory on the nodes. Nodes that lack it get no volumes of this class."`
	SharedByNodes bool   `json:"shared_by_nodes,omitempty" hcl:"shared_by_nodes" doc:"Declares that the directory is network storage that an administrator has mounted on all nodes, so pods can move between nodes."`
}

// NFSStorage keeps volumes on an NFS server.
type NFSStorage struct {
	Server  string   `json:"server" hcl:"server,required" doc:"Host name or IP address of the NFS server."`
	Path    string   `json:"path" hcl:"path,required" doc:"Path of the exported directory."`
	Options []string `json:"options,omitempty" hcl:"options" doc:"NFS mount options, such as \"nfsvers=4.1\"."`
}

func (s *VolumeClassSpec) check(c *checker, at *step) {
	if (s.Directory == nil) == (s.NFS == nil) {
		c.fail(at, "Not one place", "A volume_class must have exactly one of the blocks directory and nfs.")
	}
	if s.Enforce && (s.NFS != nil || s.Directory != nil && s.Directory.SharedByNodes) {
		c.fail(at.to("enforce"), "Not for network storage", "enforce makes a file system in a file, which two nodes would destroy. Network storage has quotas of its own.")
	}
}

func (s *DirectoryStorage) check(c *checker, at *step) { c.absolute(s.Path, at.to("path")) }

func (s *NFSStorage) check(c *checker, at *step) {
	c.absolute(s.Path, at.to("path"))
	if strings.ContainsAny(s.Server, "/ \t\n,") || strings.HasPrefix(s.Server, "-") {
		c.fail(at.to("server"), "Invalid host", "%q is not a host name or an address.", s.Server)
	}
	for _, o := range s.Options {
		if o == "" || strings.ContainsAny(o, ", \t\n") {
			c.fail(at.to("options"), "Invalid option", "%q is not one mount option. Write each as a string of its own: options = [\"nfsvers=4.1\", \"soft\"].", o)
		}
	}
}

// absolute refuses a directory that is not written from the root on, in its shortest form.
func (c *checker) absolute(dir string, at *step) {
	switch {
	case dir == "": // missing, which has been said
	case !strings.HasPrefix(dir, "/"):
		c.fail(at, "Relative path", "%q is not an absolute path.", dir)
	case path.Clean(dir) == "/":
		c.fail(at, "Invalid directory", "The root directory belongs to the machine. Choose one below it.")
	case strings.ContainsAny(dir, "\x00\n"):
		c.fail(at, "Invalid directory", "%q cannot be a path.", dir)
	}
}

// VolumeClass is where the data of volumes lies.
type VolumeClass struct {
	Meta `json:"meta"`
	Spec VolumeClassSpec `json:"spec"`
}

func (o *VolumeClass) SpecPtr() any   { return &o.Spec }
func (o *VolumeClass) StatusPtr() any { return nil }
func (o *VolumeClass) Clone() Object  { c := *o; return &c }

// Everywhere reports whether each node reaches the data of the class.
func (s *VolumeClassSpec) Everywhere() bool {
	return s.NFS != nil || s.Directory != nil && s.Directory.SharedByNodes
}
