package container

// ProgramError means that the program of a container does not exist, or cannot be executed.
type ProgramError struct {
	ExitCode int // 127 or 126, as in a shell
	Message  string
}

// Error implements error.
func (e *ProgramError) Error() string { return e.Message }
