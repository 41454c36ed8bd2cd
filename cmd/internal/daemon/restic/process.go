package restic

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// command is one run of restic.
type command struct {
	args    []string
	dir     string
	stdin   string
	input   *os.File // takes the place of stdin
	stdout  io.Writer
	data    io.Writer // takes the place of stdout for the content of files, which counts as progress
	env     []string
	started func(pid int)
	// fileError gets the errors that concern single files, and so say nothing about the store. If it returns an
	// error, the process is killed.
	fileError func(message string) error
	// excused reports whether the error of a file does not count.
	excused func(item string) bool
	// idle reports whether the process waits for its input, which is no stall of the store.
	idle func() bool
}

// inherited are the only variables that restic gets from this process. Others could name credentials.
var inherited = []string{"TMPDIR", "SSL_CERT_FILE", "SSL_CERT_DIR", "HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY", "http_proxy", "https_proxy", "no_proxy", "SystemRoot", "TEMP"}

func (r Repository) environment() []string {
	a := r.Access
	env := []string{"RESTIC_REPOSITORY=" + a.Repository, "RESTIC_PASSWORD=" + a.Password, "TZ=UTC", "RESTIC_PROGRESS_FPS=1"}
	if _, s3 := r.endpoint(); s3 {
		env = append(env, "AWS_ACCESS_KEY_ID="+a.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+a.SecretAccessKey, "AWS_DEFAULT_REGION="+a.Region)
	}
	for _, name := range inherited {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	return env
}

// validate refuses what would make restic ask for a password, use another kind of store, or look for
// credentials on this machine and at a cloud's metadata service.
func (r Repository) validate() error {
	a := r.Access
	invalid := func(message, hint string) error {
		return &object.Error{Code: object.CodeInvalid, Message: message, Hint: hint}
	}
	switch _, s3 := r.endpoint(); {
	case !s3 && !filepath.IsAbs(a.Repository):
		return invalid("the store is neither an absolute path nor an S3 location", "Write /PATH or s3:https://HOST/BUCKET/PREFIX.")
	case a.Password == "":
		return invalid("the passphrase of "+a.Repository+" is empty", "Backups are always encrypted, so set a passphrase.")
	case s3 && (a.AccessKeyID == "" || a.SecretAccessKey == ""):
		return invalid("the credentials for "+a.Repository+" are incomplete", "Set both access_key_id and secret_access_key.")
	case strings.ContainsRune(a.Password+a.AccessKeyID+a.SecretAccessKey, 0):
		return invalid("the passphrase or the credentials for "+a.Repository+" contain a zero byte", "If they come from a file, save it as UTF-8.")
	}
	return nil
}

// run runs restic once. Its error has the reason NoRepository only if the store has confirmed that.
func (r Repository) run(ctx context.Context, c command) error {
	err := r.runProcess(ctx, c)
	if Is(err, NoRepository) {
		return cmp.Or(r.confirmAbsent(ctx), err)
	}
	if Is(err, Refused) { // restic prints the body of the response, but not its status
		if answer := r.confirmAbsent(ctx); Is(answer, Denied) {
			return answer
		}
	}
	return err
}

// runProcess ends the process if the store stops responding.
func (r Repository) runProcess(ctx context.Context, c command) error {
	if err := r.validate(); err != nil {
		return err
	}
	if r.Access.ReadOnly && (!slices.Contains(c.args, "--no-lock") || c.args[0] == "key") { // these write at least a lock
		return object.Errorf(object.CodeInvalid, object.Ref{}, "the store %s is read-only", r.Access.Repository)
	}
	program, err := exec.LookPath("restic")
	if err != nil {
		host, _ := os.Hostname()
		return r.fail(NotInstalled, "it is not in the PATH on "+cmp.Or(host, "this machine"))
	}
	if err := r.probe(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	args, cleanUp, err := r.flags()
	if err != nil {
		return err
	}
	defer cleanUp()

	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	go r.watch(ctx, abort)

	cmd := exec.CommandContext(ctx, program, append(args, c.args...)...)
	log := &errorLog{repository: r, fileError: c.fileError, excused: c.excused, abort: abort}
	cmd.Dir, cmd.Env = c.dir, append(r.environment(), c.env...)
	stall := &stallWatch{limit: longestStall, idle: c.idle}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(c.stdin), stall.count(c.stdout), stall.count(&lineWriter{line: log.add})
	if c.input != nil {
		cmd.Stdin = c.input
	}
	if c.data != nil {
		cmd.Stdout = c.data
	}
	// An interrupted restic removes its lock. One that has missed a file must not get to save its snapshot.
	cmd.Cancel = func() error {
		if Is(context.Cause(ctx), Incomplete) || cmd.Process.Signal(os.Interrupt) != nil {
			return cmd.Process.Kill()
		}
		return nil
	}
	cmd.WaitDelay = 2 * time.Second
	confine(cmd)

	runtime.LockOSThread() // the signal for the death of the parent is bound to the thread
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return cmp.Or[error](context.Cause(ctx), object.Errorf(object.CodeInvalid, object.Ref{}, "restic cannot be started: %w", err))
	}
	deprioritize(cmd.Process.Pid)
	go stall.watch(ctx, r, cmd.Process.Pid, abort)
	if c.started != nil {
		c.started(cmd.Process.Pid)
	}
	err = cmd.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 && c.args[0] == "backup" {
		if log.hasExcused {
			return nil // any other error of a file has ended the process
		}
		return r.fail(Incomplete, "")
	}
	if err == nil && log.undeleted {
		err = errors.New("it could not delete a file")
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return r.explain(c.args[0], log.messages, err)
	}
	if c.args[0] == "snapshots" && log.unlisted != "" {
		return r.fail(incompleteList, log.unlisted)
	}
	return nil
}

// flags returns restic's global flags, and a function that removes the file that they may name.
func (r Repository) flags() (args []string, cleanUp func(), err error) {
	args = []string{"--no-cache"}
	if r.Cache != "" {
		cache, err := filepath.Abs(r.Cache)
		if err != nil {
			return nil, nil, err
		}
		args = []string{"--cache-dir", cache, "--cleanup-cache"}
	}
	if hint := r.keyHint(); hint != "" {
		args = append(args, "--key-hint", hint)
	}
	if r.Access.CA == "" {
		return args, func() {}, nil
	}
	file, err := os.CreateTemp("", "berth-store-*.crt")
	if err != nil {
		return nil, nil, err
	}
	cleanUp = func() { os.Remove(file.Name()) }
	_, err = file.WriteString(r.Access.CA)
	if err = errors.Join(err, file.Close()); err != nil {
		cleanUp()
		return nil, nil, err
	}
	return append(args, "--cacert", file.Name()), cleanUp, nil
}

// query runs a command that only reads, and decodes its output.
func query[T any](ctx context.Context, r Repository, args ...string) (result T, err error) {
	var out bytes.Buffer
	if err := r.run(ctx, command{args: append(args, "--json", "--no-lock"), stdout: &out}); err != nil {
		return result, err
	}
	if err := json.Unmarshal(out.Bytes(), &result); err != nil {
		return result, object.Errorf(object.CodeInvalid, object.Ref{}, "the output of restic %s cannot be read: %w", args[0], err)
	}
	return result, nil
}

// errorLog follows what restic writes to standard error.
type errorLog struct {
	repository Repository
	fileError  func(message string) error
	excused    func(item string) bool
	abort      context.CancelCauseFunc

	messages   []string           // the first ones and the last ones
	retries    map[string]retries // by request
	hasExcused bool
	// undeleted says that a file could not be deleted. restic 0.18 exits with 0 all the same.
	undeleted bool
	// unlisted is the warning about snapshots that the store has not delivered. restic lists the others and exits with 0.
	unlisted string
}

type retries struct {
	count int
	since time.Time
}

func (l *errorLog) add(line []byte) {
	text := strings.TrimSpace(string(line))
	var m struct {
		Type    string `json:"message_type"`
		Message string
		During  string
		Item    string
		Error   struct{ Message string }
	}
	if json.Unmarshal(line, &m) == nil {
		text = m.Message
	}
	if m.Type == "error" || strings.HasPrefix(text, "ignoring error for ") {
		text = cmp.Or(text, m.Error.Message, m.Item)
		if m.During != "scan" && l.excused != nil && l.excused(m.Item) {
			l.hasExcused = true
			return
		}
		if l.fileError != nil {
			if m.During != "scan" { // which only estimates the size
				if err := l.fileError(text); err != nil {
					l.abort(err)
				}
			}
			return
		}
	}
	if text == "" {
		return
	}
	l.undeleted = l.undeleted || strings.HasPrefix(text, "unable to remove ") && strings.Contains(text, " from the repository")
	if hidesSnapshots(text) {
		l.unlisted = text
	}
	const most = 40
	if l.messages = append(l.messages, text); len(l.messages) > most {
		l.messages = append(l.messages[:most/2], l.messages[most/2+1:]...)
	}
	if request, rest, ok := strings.Cut(text, " returned error, retrying after "); ok {
		_, cause, _ := strings.Cut(rest, ": ")
		l.retried(request, cause)
	}
}

// hidesSnapshots reports whether a warning means that a list may lack usable snapshots. A damaged one is not usable,
// and must not keep the others from being restored.
func hidesSnapshots(warning string) bool {
	reason, _ := diagnose(warning)
	return reason != Damaged && containsAny(warning, "could not load snapshot", "failed to load snapshot", `Ignoring "`)
}

// retried ends the process if repeating a request is of no use. restic would go on for up to 15 minutes.
func (l *errorLog) retried(request, cause string) {
	if l.retries == nil {
		l.retries = map[string]retries{}
	}
	r := l.retries[request]
	if r.count++; r.count == 1 {
		r.since = time.Now()
	}
	l.retries[request] = r
	switch reason, _ := diagnose(cause); {
	case reason == Full, reason == Capped, reason == Denied, reason == WrongClock:
		l.abort(l.repository.fail(reason, cause))
	case r.count < 3:
	case reason == Damaged || missing(cause) && containsAny(request, "<data/", "<index/"):
		l.abort(l.repository.fail(Damaged, cause))
	case time.Since(r.since) > patience/2:
		if reason == "" && !containsAny(cause, `"http`, " tcp ", "EOF", "timeout") { // these come from the connection
			reason = Refused
		}
		l.abort(l.repository.fail(cmp.Or(reason, Unreachable), cause))
	}
}

// missing reports whether a message says that a file of the store, or a part of it, is not there.
func missing(message string) bool {
	return containsAny(message, "no such file or directory", "does not exist", "unexpected EOF", "too short")
}

// lineWriter calls a function for each complete line.
type lineWriter struct {
	line func([]byte)
	rest []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest = append(w.rest, p...)
	for {
		line, rest, ok := bytes.Cut(w.rest, []byte("\n"))
		if !ok {
			return len(p), nil
		}
		w.line(line)
		w.rest = rest
	}
}

// keyHints has the ID of the key that a password opens, by object.BackupAccess. Without it, restic tries the keys
// in turn, which takes half a second for each. An outdated hint does no harm.
var keyHints sync.Map

func (r Repository) keyHint() string {
	hint, _ := keyHints.Load(r.Access)
	id, _ := hint.(string)
	return id
}

// findKey checks that the repository opens, and remembers with which key. restic 0.14 ignores --no-lock for this.
func (r Repository) findKey(ctx context.Context) error {
	type storedKey struct {
		ID      string
		Current bool
	}
	var keys []storedKey
	err := r.whenUnlocked(ctx, func() (err error) {
		keys, err = query[[]storedKey](ctx, r, "key", "list")
		return err
	})
	for _, key := range keys {
		if key.Current {
			keyHints.Store(r.Access, key.ID)
		}
	}
	return err
}
