// Package restic runs the restic program, version 0.14 or later, on the repositories of a backup's store.
//
// A store has two ordinary repositories, STORE/cluster and STORE/volumes, which the user's passphrase opens.
// The second one has another key for the nodes, so that a node cannot read the cluster's CA key. Each snapshot
// contains one directory. Its host name is the ID of the cluster, and its tags say what the directory is.
//
// Errors are of the type *object.Error, with a hint and one of the reasons of this package. If a context ends,
// the error is the context's cause.
//
//tier:long
package restic
