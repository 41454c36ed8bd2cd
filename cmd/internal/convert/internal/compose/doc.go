// Package compose translates Compose projects. compose-go merges the files and expands the short forms.
// Its result is then matched with the files again, to recover the lines and the variables.
package compose
