// Package podtemplate turns a declared pod template into the immutable objects that pods refer to.
// Resolve finds the current versions of the config maps and secrets that a template reads. Store and
// StoreContents add the template and those versions to a changeset, or keep the garbage collector from
// deleting them if they exist. AdmitPod does all of this for one pod.
//
// A template pins whole objects. Receives says which of their keys reach a container, and only those decide whether a
// pin is out of date.
package podtemplate
