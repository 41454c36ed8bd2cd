package object

import (
	"slices"
	"time"
)

// ImagePull asks a node to get the images of a pod before the pod's predecessor is stopped. The controller that wants
// to stop the predecessor creates and deletes it.
type ImagePull struct {
	Meta   `json:"meta"`
	Spec   ImagePullSpec   `json:"spec"`
	Status ImagePullStatus `json:"status,omitzero"`
}

// ImagePullSpec never changes.
type ImagePullSpec struct {
	Node string    `json:"node"`
	For  Ref       `json:"for"` // the workload, revision or moving volume that waits
	Pod  PodImages `json:"pod"`
	// Candidate means that no plan has chosen the node. The scheduler prefers the candidates that have succeeded.
	Candidate bool `json:"candidate,omitempty"`
}

// ImagePullStatus is what the node reports. It repeats a pull that fails until the object is deleted.
type ImagePullStatus struct {
	Done    bool      `json:"done,omitempty"`
	Reason  string    `json:"reason,omitempty"`  // as for a pod; set from a failure until a download gets further than before
	Message string    `json:"message,omitempty"` // the progress or the error
	Since   time.Time `json:"since,omitzero"`    // of Done, or of the first of the failures, by the leader's clock
}

// ImagePullReport is the status of one incarnation of an image pull.
type ImagePullReport struct {
	Ref     Ref             `json:"ref"`
	Created uint64          `json:"created"`
	Status  ImagePullStatus `json:"status"`
}

// SpecPtr returns the specification.
func (o *ImagePull) SpecPtr() any { return &o.Spec }

// StatusPtr returns the status.
func (o *ImagePull) StatusPtr() any { return &o.Status }

// Clone returns a shallow copy.
func (o *ImagePull) Clone() Object { c := *o; return &c }

// Waiting returns the message of an object that waits for the pull.
func (o *ImagePull) Waiting() string {
	return with("waits for images on "+o.Spec.Node+" before it stops pods", o.Status.Message)
}

// PodImages is the part of a pod template that a node needs to get its images.
type PodImages struct {
	Containers []ContainerImage  `json:"containers"`        // init containers included
	Digests    map[string]string `json:"digests,omitempty"` // see PodTemplate.Images
	Logins     []string          `json:"logins,omitempty"`  // names of registry secrets
}

// ContainerImage is the image of a container, and its pull policy.
type ContainerImage struct {
	Image string `json:"image"`
	Pull  string `json:"pull"`
}

// ForPull returns the images of a template.
func (t *PodTemplate) ForPull() PodImages {
	out := PodImages{Digests: t.Images, Logins: t.Logins()}
	for _, c := range slices.Concat(t.Init, t.Containers) {
		out.Containers = append(out.Containers, ContainerImage{c.Image, c.Pull})
	}
	return out
}

// Template returns a template that has nothing but these images.
func (p PodImages) Template() *PodTemplate {
	t := &PodTemplate{Images: p.Digests, RegistrySecrets: p.Logins}
	for _, c := range p.Containers {
		t.Containers = append(t.Containers, Container{Image: c.Image, Pull: c.Pull})
	}
	return t
}
