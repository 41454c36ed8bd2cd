// Package scripts tests the command line with the scripts in testdata. Each script runs berth as a
// process, most of them against masters and simulated nodes in the process of the test.
//
//tier:long
package scripts
