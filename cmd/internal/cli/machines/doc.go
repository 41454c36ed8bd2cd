// Package machines runs berth plan, apply and show for a directory of machine blocks or its saved plan. It shares the
// command line with package stack, and never connects to the current cluster of the client configuration.
package machines
