// Package manual reads the code blocks of the documentation, for the tests that keep them true.
//
// The words after the language of a block say how it is checked:
//
//	```hcl                    a whole configuration
//	```hcl in=container       the inside of a block: container, pod, or a kind such as deployment
//	```hcl file=web/main.hcl  a file with this name, which can also be a policy, a test or a variable file
//	```hcl continued          another file in the directory of the block before it
//	```hcl with=redis         a configuration that calls this module of berth init
//
// A block of any other language with file=NAME is written to that directory, too.
package manual
