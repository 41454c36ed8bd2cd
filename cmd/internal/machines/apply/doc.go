// Package apply reads the input of a machines plan over SSH, and runs the plan's steps between their health gates.
//
// Package machines decides which steps there are and in which order. This package only refuses a step that would now
// have a consequence which the approved plan does not show. It reaches the API through its SSH connections, with a
// certificate that a master issues, so it does not use the client configuration.
package apply
