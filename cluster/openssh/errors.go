package openssh

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// These are the causes of this package's errors, for errors.Is.
var (
	ErrNotInstalled   = errors.New("the ssh program was not found")
	ErrUnreachable    = errors.New("cannot be reached over SSH")
	ErrRefused        = errors.New("refused the SSH login")
	ErrUnknownHostKey = errors.New("has an unknown SSH host key")
	ErrChangedHostKey = errors.New("does not have the expected SSH host key")
	ErrNoForwarding   = errors.New("does not allow TCP forwarding")

	// errDropped is the result of too many simultaneous logins (MaxStartups), usually at a bastion.
	errDropped    = fmt.Errorf("%w", ErrUnreachable)
	errPortClosed = errors.New("connection refused")
)

// Failure returns an error that consists of the host's destination, the cause and optional details.
func (h Host) Failure(code object.Code, cause error, details, hint string) error {
	if details != "" {
		details = ": " + details
	}
	e := object.Errorf(code, object.Ref{}, "host %s %w%s", h.Destination, cause, details)
	e.Hint = hint
	return e
}

// Unreachable returns ErrUnreachable with details.
func (h Host) Unreachable(details string) error {
	return h.Failure(object.CodeUnavailable, ErrUnreachable, details, "Check that the host is running, and that this works: "+h.commandLine())
}

// commandLine returns the command with which a person logs in to the host.
func (h Host) commandLine() string {
	return "ssh " + strings.Join(slices.DeleteFunc(h.arguments(), func(a string) bool { return a == "--" }), " ")
}

const forwardingHint = `Set "AllowTcpForwarding local" in its sshd_config. PermitOpen, DisableForwarding and the options in authorized_keys must allow it too.`

// loginError explains why ssh has ended. It reads the messages, because ssh has one exit status for all failures.
func (h Host) loginError(log string) error {
	says := func(phrases ...string) bool {
		return slices.ContainsFunc(phrases, func(p string) bool { return strings.Contains(log, p) })
	}
	details := strings.Join(LastLines(log, 4), " ")
	switch {
	case says(pinnedAlias) && says("Host key verification failed"):
		return h.Failure(object.CodeUnauthorized, ErrChangedHostKey, "it differs from the pinned key",
			"The connection may be intercepted. If the host was reinstalled, put its new key into host_key or via.")
	case says("REMOTE HOST IDENTIFICATION HAS CHANGED", "REVOKED HOST KEY"):
		return h.Failure(object.CodeUnauthorized, ErrChangedHostKey, details,
			"The connection may be intercepted. If the host was reinstalled, remove its old key with ssh-keygen -R.")
	case says("Host key verification failed"):
		return h.Failure(object.CodeUnauthorized, ErrUnknownHostKey, "",
			"Pin the key in host_key or via, or confirm it and that of any bastion in a terminal: "+h.commandLine())
	case says("System is booting up", "System is going down"): // pam_nologin refuses all users but root.
		return h.Unreachable(details)
	case says("Permission denied (", "Too many authentication failures"):
		return h.Failure(object.CodeUnauthorized, ErrRefused, details,
			"Check the user name, and load your key with ssh-add. This must work: "+h.commandLine())
	case says("open failed: administratively prohibited"):
		return h.Failure(object.CodeForbidden, fmt.Errorf("has a bastion that %w", ErrNoForwarding), "", forwardingHint)
	case says("bad configuration options", "Can't open user config file", "Bad owner or permissions"):
		return h.Failure(object.CodeInvalid, errors.New("has an invalid SSH configuration"), details,
			"Correct ~/.ssh/config, or the file in BERTH_SSH_CONFIG.")
	case says("connect to host") && says("Connection refused"):
		return h.Failure(object.CodeUnavailable, ErrUnreachable, details, "Check that sshd is running, and that this works: "+h.commandLine()+
			". A rate limit such as ufw limit also refuses connections, until 30 seconds after the last attempt.")
	case says("open failed", "timed out", "connect to host", "Could not resolve"):
		return h.Unreachable(details)
	case says("_exchange_identification", "Connection closed by", "Connection reset by"):
		return h.Failure(object.CodeUnavailable, errDropped, details, "Check the log of sshd on the host and on its bastion, and their MaxStartups.")
	}
	return h.Unreachable(details)
}

// needsPrompt reports whether a login that failed in batch mode may succeed if ssh can ask the user.
func needsPrompt(err error) bool {
	return errors.Is(err, ErrRefused) || errors.Is(err, ErrUnknownHostKey)
}

// combine returns one error for the failures of several hosts. It is temporary if any of them is.
func combine(failures []error) error {
	chosen := max(0, slices.IndexFunc(failures, func(err error) bool { return object.IsCode(err, object.CodeUnavailable) }))
	e, ok := errors.AsType[*object.Error](failures[chosen])
	if !ok {
		return failures[chosen]
	}
	all := *e
	for i, err := range failures {
		if i != chosen {
			all.Message += "; " + err.Error()
		}
	}
	return &all
}
