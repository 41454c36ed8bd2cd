// Package lab runs programs for a benchmark and measures their processor time and memory. It isolates them
// from the machine's network and environment, and removes their processes and files afterwards. It knows
// nothing about the programs themselves.
package lab
