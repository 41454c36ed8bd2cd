// Package datasource chooses where a volume gets its data from after a loss: a surviving disk, a backup in any
// store, or the other members of a replicated set. Recoveries, removals of nodes and restores all use it.
//
// [Lose] marks a volume as waiting for a source. [Choose] compares what the nodes have reported with a [Survey] of
// the stores, and [Decision.Write] carries the result out. Without an approval, it does so only if everything could
// be asked and one source has all surviving writes.
package datasource
