package object

import "path"

// Mount shows a volume in a container.
type Mount struct {
	Volume    string `json:"volume" hcl:"volume,label" doc:"Name of the pod's volume to mount."`
	Path      string `json:"path" hcl:"path,required" doc:"Mount path in the container."`
	ReadOnly  bool   `json:"read_only,omitempty" hcl:"read_only" doc:"Mounts the volume read-only. Config maps and secrets are always read-only."`
	File      string `json:"file,omitempty" hcl:"file" doc:"Mounts only this file of the volume at path, such as \"app.conf\" or \"conf.d/app.conf\". The file must exist, unless from_volume is set."`
	Directory string `json:"directory,omitempty" hcl:"directory" doc:"Mounts only this subdirectory of the volume at path. It is created if it does not exist. For a config map or secret, it selects the keys below that directory."`
	FromImage bool   `json:"from_image,omitempty" hcl:"from_image" doc:"Fills a persistent volume or empty_dir, or its directory, with the files that the image has at path, if it is empty when the container starts."`

	FromVolume string `json:"from_volume,omitempty" hcl:"from_volume" doc:"Name of a config map or secret volume of the pod, whose files are copied into the mounted directory, where the container can change them. A mounted file gets the key with its base name. A file is copied again only if its source has changed."`
	NoExec     bool   `json:"no_exec,omitempty" hcl:"no_exec" doc:"Prevents the execution of programs in this mount."`
}

// Origin returns the volume, and the file or directory in it, from which the files of a mount come.
func (m Mount) Origin() Mount {
	switch {
	case m.FromVolume == "":
		return m
	case m.File == "":
		return Mount{Volume: m.FromVolume}
	}
	return Mount{Volume: m.FromVolume, File: path.Base(m.File)}
}

// Volume is a directory that lives as long as its pod. Exactly one source is set.
type Volume struct {
	Name      string    `json:"name" hcl:"name,label" doc:"Name by which mount blocks refer to the volume."`
	ConfigMap string    `json:"config_map,omitempty" hcl:"config_map" doc:"Name of a config map to mount. Each key becomes a file."`
	Secret    string    `json:"secret,omitempty" hcl:"secret" doc:"Name of a secret to mount. Each key becomes a file that is kept in memory."`
	EmptyDir  *EmptyDir `json:"empty_dir,omitempty" hcl:"empty_dir,block" doc:"A temporary directory that starts empty."`
	HostPath  string    `json:"host_path,omitempty" hcl:"host_path" doc:"Path on the node to mount, which must exist unless create is set. It keeps its mode and owner."`
	Mode      FileMode  `json:"mode,omitzero" hcl:"mode" later:"persistent" doc:"File mode of the files of a config map or secret, such as \"0755\" for scripts, or of the directory of an empty_dir or an empty persistent volume, such as \"2775\". Default: \"0444\" for files, \"1777\" for an empty_dir, and the mode of the image's directory for a persistent volume."`
	Owner     string    `json:"owner,omitempty" hcl:"owner" later:"persistent" doc:"Numeric owner of the files of a config map or secret, or of the directory of an empty_dir or an empty persistent volume: \"UID\", \"UID:GID\" or \":GID\". Default: root. For a persistent volume, the owner of the image's directory, or else the container's user."`
	Size      Bytes     `json:"size,omitzero" hcl:"size" effect:"grows" doc:"Creates a persistent volume of this size for each member of a stateful set or each node of a daemon set, which keeps it for its whole lifetime. The size can be increased in place, but not decreased."`
	Class     string    `json:"class,omitempty" hcl:"class" effect:"fixed" doc:"Name of the volume_class (storage class) for a volume that has a size. To change the class of an existing volume, run berth volume move first."`
	Volume    string    `json:"volume,omitempty" hcl:"volume" doc:"Name of a separately declared volume object, which several workloads can mount."`
	Shared    bool      `json:"shared,omitempty" hcl:"shared" doc:"Allows several pods to write to a host_path at the same time. Otherwise, the one pod that uses the directory on a node stops before its replacement starts there."`
	Create    bool      `json:"create,omitempty" hcl:"create" doc:"Creates a missing host_path as a directory that belongs to root."`

	Projected   *Projection `json:"projected,omitempty" hcl:"projected,block" doc:"Combines selected keys of config maps and secrets in one read-only directory."`
	ChangeGroup string      `json:"change_group,omitempty" hcl:"change_group" enum:",always,on_mismatch" doc:"Gives the existing files of a persistent volume to the group of owner, and lets it read and write them, before the pod starts. With on_mismatch, this happens only if that group cannot write the top directory. A revert does not undo it."`

	Backup *VolumeBackupSpec `json:"backup,omitempty" hcl:"backup,block" effect:"in_place" doc:"How backups save a volume that has a size without stopping its pod. A change restarts no pod."`
}

// persistent reports whether the data of the volume outlives its pod.
func (v *Volume) persistent() bool { return v.Size != 0 || v.Volume != "" }

// HasForm implements schema.Formed: mode and owner were accepted for other volumes first.
func (v Volume) HasForm(form string) bool { return form == "persistent" && v.persistent() }

// EmptyDir is scratch space.
type EmptyDir struct {
	Size   Bytes `json:"size,omitempty" hcl:"size" doc:"Size limit. On disk, a pod that exceeds it is evicted. In memory, it defaults to the pod's memory limit."`
	Memory bool  `json:"memory,omitempty" hcl:"memory" doc:"Keeps the directory in memory (tmpfs)."`
}

// KeepsOnDisk reports whether a volume is an empty directory on disk: what pods write there
// stays as long as they do.
func (v Volume) KeepsOnDisk() bool { return v.EmptyDir != nil && !v.EmptyDir.Memory }
