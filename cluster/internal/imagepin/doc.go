// Package imagepin finds the digests that image tags stand for in the cluster, so that a plan can pin them. Only
// imports and the pods of a workload's own namespace count, because no namespace may define a tag for another. It also
// warns of tags that have moved since an earlier revision. Registries are asked by the client, never by the masters.
package imagepin
