package container

import "io"

// Command describes a command to run in a running container, with the container's user and
// environment.
type Command struct {
	Args []string // the program and its arguments
	// Terminal gives the command a terminal of the given Size. Its output goes to Stdout, and
	// Stderr is not used.
	Terminal bool
	Size     Size
	// Sizes delivers new sizes of the terminal while the command runs; optional.
	Sizes <-chan Size
	// Signals delivers signals for the command and its children, as a terminal does; optional. The
	// names are those of Spec.StopSignal.
	Signals <-chan string
	// Stdin is the command's input; nil if it has none. After a read error the input stays open,
	// without more data. Run does not wait for a pending Read when the command has ended.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// WholeOutput makes Run wait until the output is closed, however long it is silent after the command has ended.
	WholeOutput bool
}

// Size is the size of a terminal in characters; zero if unknown.
type Size struct{ Width, Height uint16 }

// EndedError means that a container ended while a command was running in it.
type EndedError struct{ ID string }

// Error implements error.
func (e *EndedError) Error() string {
	return "container " + e.ID + " ended while the command was running"
}
