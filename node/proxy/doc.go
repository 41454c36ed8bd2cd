// Package proxy manages Berth's iptables rules: masquerading, host ports, services and network
// policies. It changes only its own chains and the jumps to them.
//
// The rules of services and policies are pure functions (builder, policyBuilder) of the network
// view and the pods of this node. The package writes only the differences to the kernel's rules. It
// does not know the masters; callers pass in what it needs.
//
//tier:long
package proxy
