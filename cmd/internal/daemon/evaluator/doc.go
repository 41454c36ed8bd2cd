// Package evaluator evaluates the HCL of requests for a master, in child processes and within a budget.
//
// Anyone who may plan can send a module or a policy, and an expression can take any amount of time and
// memory inside a library function, where nothing can interrupt it. A process can be measured and
// ended. Pool is the master's side, and Serve is the child.
package evaluator
