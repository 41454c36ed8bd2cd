// Package fanout delivers the events of the log to the watches that they concern.
//
// A Hub reads the log once, and looks up the subscriptions of each event by its kind, namespace, name,
// stack and node. A write therefore costs nothing for the watches that it does not concern. A subscription
// that begins in the past, or whose reader is slow, reads the log itself until it has caught up with the
// hub, so it loses no event as long as the log has it.
package fanout
