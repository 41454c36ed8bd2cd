// Package released tests that the program still opens the data of each release. It also checks that
// the commands, exit codes, functions and routes of the newest release are still there.
//
//tier:long
package released
