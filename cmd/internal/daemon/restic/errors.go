package restic

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// The values of object.Error.Reason.
const (
	NotInstalled    = "restic_missing"
	WrongPassphrase = "wrong_passphrase"
	NoRepository    = "no_repository"
	NoCopy          = "no_copy"
	Unreachable     = "store_unreachable"
	Full            = "store_full"
	Capped          = "store_capped"
	TempFull        = "temporary_directory_full"
	CacheFull       = "cache_full"
	WrongClock      = "wrong_clock"
	Refused         = "store_refused"
	Damaged         = "store_damaged"
	Denied          = "store_denied"
	Locked          = "store_locked"
	Incomplete      = "incomplete_backup"
	NewerFormat     = "newer_format"
	incompleteList  = "incomplete_list"
)

// Is reports whether an error has the reason.
func Is(err error, reason string) bool {
	e, ok := errors.AsType[*object.Error](err)
	return ok && e.Reason == reason
}

// Describe returns an error with its hint, for a status that holds only one text.
func Describe(err error) string {
	if e, ok := errors.AsType[*object.Error](err); ok && e.Hint != "" {
		return strings.TrimRight(err.Error(), ".") + ". " + e.Hint
	}
	return err.Error()
}

// failures has the error for each reason. The formats take the repository. No code is CodeUnavailable, because
// clients would ask the other masters, and none is CodeUnauthorized, which is about the caller's own login.
var failures = map[string]struct {
	code         object.Code
	format, hint string
}{
	NotInstalled:    {object.CodeInvalid, "restic is not installed, so %s cannot be opened", "Install the package restic on all masters and nodes."},
	WrongPassphrase: {object.CodeInvalid, "the passphrase does not open %s", "Nothing in the store was changed. Use its current passphrase. To change that, first add the new one to the store with restic key add, and then run the backup."},
	NoRepository:    {object.CodeNotFound, "there is no repository at %s", "Check the location of the store. A directory must be mounted on all masters and nodes."},
	NoCopy:          {object.CodeNotFound, "the backup is not in %s", "List the backups with: berth backup list"},
	Unreachable:     {object.CodeTimeout, "the store %s cannot be reached", "Check its location, that its service runs and has free space, and that all masters and nodes can connect to it."},
	Full:            {object.CodeTooLarge, "the store %s is full", "Give it more space, which even deleting backups needs. The earlier backups can still be restored."},
	Capped:          {object.CodeTooLarge, "the account of the store %s has reached its cap on downloads or requests", "Raise that cap at the provider, or wait until it is reset. The backups are intact."},
	TempFull:        {object.CodeTooLarge, "the temporary directory of the machine that writes to %s is full", "Free some space on the volume's node, or on the leader if no volume is named, or set TMPDIR for Berth's service there."},
	CacheFull:       {object.CodeTooLarge, "the disk that holds the local cache of %s is full", "Free some space in Berth's data directory on the volume's node, or on the leader if no volume is named."},
	WrongClock:      {object.CodeInvalid, "the store %s refuses requests because the clocks differ", "Synchronize the clocks of the masters, the nodes and the S3 service."},
	Refused:         {object.CodeTimeout, "the store %s answers with an error", "Check that its service is healthy and has free space."},
	Damaged:         {object.CodeInvalid, "the store %s is damaged", "Back up to a new store, and keep this one until you have repaired it with restic or no longer need it. Backups that do not use the damaged files can often be restored."},
	Denied:          {object.CodeInvalid, "the store %s denies access", "Check access_key_id and secret_access_key, and the permissions of the bucket or directory."},
	Locked:          {object.CodeConflict, "another process has locked the store %s", "Try again when it has ended. The lock of a process that was killed on another machine expires after 30 minutes. Restores do not need the lock."},
	NewerFormat:     {object.CodeInvalid, "the store %s has a newer format than the installed restic can read", "Nothing in the store was changed. Upgrade restic on all masters and nodes."},
	incompleteList:  {object.CodeTimeout, "the backups in %s cannot all be listed", "Check that the store is healthy, and that all its files can be read."},
	Incomplete:      {object.CodeInvalid, "some files could not be read, so no backup was saved in %s", "Check the disk that holds the data."},
}

func (r Repository) fail(reason, detail string) *object.Error {
	if reason == Full && r.Cache != "" && strings.Contains(detail, r.Cache+string(filepath.Separator)) {
		reason = CacheFull
	}
	f := failures[reason]
	message := fmt.Sprintf(f.format, r.Access.Repository)
	if detail != "" {
		message += ": " + r.printable(detail)
	}
	return &object.Error{Code: f.code, Reason: reason, Message: message, Hint: f.hint}
}

// signedParts matches the query of a URL, the password in one, and the parts of an S3 signature.
var signedParts = regexp.MustCompile(`(?i)(/[^\s"?]*\?)[^\s"]+|(://)[^\s"/]+@|((?:signature|credential|security-token)=)[^\s",]+`)

// printable shortens a text of restic to one line, and removes the credentials, which a service may repeat.
func (r Repository) printable(text string) string {
	const longest, shortestSecret = 300, 8 // replacing a shorter secret would reveal it in ordinary words
	for _, secret := range []string{r.Access.Password, r.Access.SecretAccessKey, r.Access.AccessKeyID} {
		if len(secret) >= shortestSecret {
			text = strings.ReplaceAll(text, secret, "(hidden)")
		}
	}
	text = hideSignatures(text)
	text = strings.Join(strings.Fields(strings.TrimPrefix(text, "Fatal: ")), " ")
	if len(text) > longest {
		text = strings.ToValidUTF8(text[:longest], "") + "…"
	}
	return text
}

func hideSignatures(text string) string { return signedParts.ReplaceAllString(text, "$1$2$3(hidden)") }

// symptoms has the texts by which restic reports each reason, in lower case. Version 0.14 has no exit codes for
// them. The first match wins, because the later texts also accompany the earlier ones.
var symptoms = []struct {
	reason string
	texts  []string
}{
	{WrongPassphrase, []string{"wrong password or no key found"}},
	{NewerFormat, []string{"unsupported repository version"}},
	{Capped, []string{"download bandwidth", "download cap", "transaction cap", "transaction (class"}},
	{Full, []string{"no space left on device", "quota exceeded", "quota has been exceeded", "minimum free d", "storage full", "insufficient storage", "cap exceeded"}},
	{WrongClock, []string{"requesttimetooskewed", "difference between the request time"}},
	{Denied, []string{"access denied", "accessdenied", "access key", "signature", "forbidden", "unauthorized", "permission denied", "read-only file system", "operation not permitted"}},
	{Locked, []string{"repository is already locked", "invalid lock file"}},
	{Unreachable, []string{"connection refused", "connection reset", "no route to host", "no such host", "i/o timeout", "network is unreachable", "x509:", "tls:"}},
	{Damaged, []string{"ciphertext verification failed", "is damaged", "repository contains errors", "invalid data returned", "not found in repository", "not found in index", "does not match", "wrong data returned", "repository already contains"}},
	{NoRepository, []string{"config: no such file or directory", "config: the system cannot find", "config file: stat: the specified key does not exist", "bucket does not exist", "repository does not exist"}},
	{Refused, []string{"unable to open config file"}},
}

// diagnose returns the reason that restic's messages show, and the message that shows it.
func diagnose(messages ...string) (reason, message string) {
	for _, s := range symptoms {
		for _, m := range messages {
			switch {
			case !containsAny(strings.ToLower(hideSignatures(m)), s.texts...):
			case s.reason == Full && strings.Contains(m, "restic-temp-pack-"):
				return TempFull, m
			default:
				return s.reason, m
			}
		}
	}
	return "", ""
}

func containsAny(s string, texts ...string) bool {
	for _, text := range texts {
		if strings.Contains(s, text) {
			return true
		}
	}
	return false
}

// explain returns the error for a process that has failed with these messages.
func (r Repository) explain(command string, messages []string, exit error) error {
	switch reason, message := diagnose(messages...); reason {
	case "":
	case WrongPassphrase, NoRepository, NewerFormat:
		return r.fail(reason, "")
	default:
		message, _, _ = strings.Cut(message, "\n")
		return r.fail(reason, message)
	}
	detail := exit.Error()
	if len(messages) > 0 {
		detail = strings.Join(messages[max(0, len(messages)-3):], "; ")
	}
	return object.Errorf(object.CodeInvalid, object.Ref{}, "restic %s failed on %s: %s", command, r.Access.Repository, r.printable(detail))
}
