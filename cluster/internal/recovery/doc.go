// Package recovery turns a saved state into the one from which a recovered cluster starts. The saved state does
// not know what happened after it, so nothing that it leaves open is assumed: nodes have to report their pods, jobs
// do not repeat what they may have done, and the former masters lose their credentials.
package recovery
