// Package host reads and changes one machine over SSH. It knows neither the other machines nor the order of steps.
//
// One probe describes blank machines and those of every release. It reads files and asks systemd, so it does not depend
// on the installed program. Output that is incomplete is an error, and never describes a blank machine.
//
// Every change can be repeated after an interruption at any point. The shell scripts in the directory scripts are constant:
// values from the configuration are their arguments, and secrets arrive on standard input.
package host
