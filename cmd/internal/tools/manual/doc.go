// Package manual reads the code blocks of the documentation, for the tests that keep them true.
//
// The words after the language of a block say how it is checked:
//
//	```hcl                    a whole configuration
//	```hcl in=container       the inside of a block: container, pod, or a kind such as deployment
//	```hcl file=web/main.hcl  a file with this name, which can also be a policy, a test or a variable file
//	```hcl continued          another file in the directory of the block before it
//	```hcl with=redis         a file beside the call that berth init --with writes
//	```hcl after=init         a file beside those that berth init writes for a Dockerfile
//
// A block of any other language with file=NAME is written to that directory, too.
//
// The tests that follow a page step by step save these files, and also use these blocks:
//
//	```console exit=4         commands after "$ ", with some lines of their output and an exit code, by default 0
//	```diff edit=main.hcl     a change at one place of a file
package manual
