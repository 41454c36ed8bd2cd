// Package platforms checks that the program compiles for macOS and Windows. It has only that test, so that make test
// does not compile the type checker.
//
//tier:long
package platforms
