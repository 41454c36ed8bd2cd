package machine

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/serviceflags"
)

//go:embed units/*.service
var unitFiles embed.FS

// unit is the systemd service for one role of this machine.
type unit struct {
	role     object.Role
	settings string // directory of the file with its flags
}

// name returns the name of the service in systemd.
func (u unit) name() string { return "berth-" + string(u.role) }

// file returns the path of the file with the service's flags.
func (u unit) file() string { return filepath.Join(u.settings, string(u.role)+".env") }

// plainFlag matches flags that systemd does not split or expand.
var plainFlag = regexp.MustCompile(`^[A-Za-z0-9@%+=:,./_\[\]-]+$`)

func checkPlain(flags []string) error {
	for _, f := range flags {
		if !plainFlag.MatchString(f) {
			return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("a service cannot have the flag %q", f), Hint: "Use letters, digits and . , : / @ _ - only."}
		}
	}
	return nil
}

// configure writes the flags of the service. by is the command that does, for madeBy.
func (u unit) configure(by string, flags []string) error {
	if err := checkPlain(flags); err != nil {
		return err
	}
	if err := os.MkdirAll(u.settings, 0o755); err != nil {
		return err
	}
	text := fmt.Sprintf("# Written by %s.\n# The flags are those of: berth %s run --help. To change them: edit, then systemctl restart %s\nFLAGS=%s\n", by, u.role, u.name(), strings.Join(flags, " "))
	return durable.Replace(u.file(), []byte(text+proxySettings(os.Getenv)))
}

// flagsVariable matches an assignment of FLAGS, which quotes or backslashes can continue on further lines.
var flagsVariable = regexp.MustCompile(`(?ms)^[ \t]*FLAGS[ \t]*=[ \t]*("(?:\\.|[^"\\])*"|'[^']*'|(?:\\.|[^\n])*)\n?`)

// flags returns the flags of the service, each with its value after an equals sign.
func (u unit) flags() []string {
	text, _ := os.ReadFile(u.file()) // a service that is not configured has none
	found := flagsVariable.FindAllStringSubmatch(string(text), -1)
	if len(found) == 0 {
		return nil
	}
	return serviceflags.Split(strings.ReplaceAll(found[len(found)-1][1], "\\\n", ""))
}

// setFlags replaces the flags of a configured service, and leaves the rest of its file alone.
func (u unit) setFlags(flags []string) error {
	if err := checkPlain(flags); err != nil {
		return err
	}
	text, err := os.ReadFile(u.file())
	if err != nil {
		return err
	}
	rest := bytes.TrimRight(flagsVariable.ReplaceAll(text, nil), "\n")
	return durable.Replace(u.file(), fmt.Appendf(rest, "\nFLAGS=%s\n", strings.Join(flags, " ")))
}

// restart restarts the service if it runs, so that it reads its flags and certificate again.
func (u unit) restart(ctx context.Context) error {
	if !u.active(ctx) {
		return nil
	}
	_, err := systemctl(ctx, "restart", u.name())
	return err
}

// configured reports whether the service has flags.
func (u unit) configured() bool {
	_, err := os.Stat(u.file())
	return err == nil
}

// madeBy reports whether configure was called with by.
func (u unit) madeBy(by string) bool {
	b, err := os.ReadFile(u.file())
	return err == nil && bytes.HasPrefix(b, []byte("# Written by "+by+".\n"))
}

// start enables and starts the service. Without the package it writes the unit first.
func (u unit) start(ctx context.Context) error {
	if _, err := systemctl(ctx, "cat", u.name()); err != nil {
		if err := u.install(ctx); err != nil {
			return err
		}
	}
	if u.role == object.RoleNode {
		if err := systemNeedrestart.exemptNode(); err != nil {
			return err
		}
	}
	_, err := systemctl(ctx, "enable", "--now", u.name())
	return err
}

// ownPath returns where the unit is on a machine without the package.
func (u unit) ownPath() string { return "/etc/systemd/system/" + u.name() + ".service" }

// install writes the unit for this program.
func (u unit) install(ctx context.Context) error {
	text, err := unitFiles.ReadFile("units/" + u.name() + ".service")
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	text = bytes.ReplaceAll(text, []byte("/usr/bin/berth"), []byte(self))
	if err := durable.Replace(u.ownPath(), text); err != nil {
		return err
	}
	if err := os.Chmod(u.ownPath(), 0o644); err != nil { // otherwise systemd logs a warning at each reload
		return err
	}
	_, err = systemctl(ctx, "daemon-reload")
	return err
}

// property returns a property of the unit in systemd, or "".
func (u unit) property(ctx context.Context, name string) string {
	value, _ := systemctl(ctx, "show", "--value", "--property="+name, u.name())
	return value
}

// control runs a command of systemctl on the unit, unless the unit is not installed.
func (u unit) control(ctx context.Context, command string) error {
	_, err := systemctl(ctx, command, u.name())
	if err != nil && u.property(ctx, "LoadState") == "not-found" {
		return nil
	}
	return err
}

// halt stops a node with the signal of a shutdown, so that it stops its pods first.
func (u unit) halt(ctx context.Context) error {
	override := "/run/systemd/system/" + u.name() + ".service.d/leave.conf"
	if err := os.MkdirAll(filepath.Dir(override), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(override, []byte("[Service]\nKillSignal=SIGPWR\n"), 0o644); err != nil {
		return err
	}
	if _, err := systemctl(ctx, "daemon-reload"); err != nil {
		return err
	}
	if err := u.control(ctx, "stop"); err != nil {
		return err
	}
	if err := os.Remove(override); err != nil {
		return err
	}
	_, err := systemctl(ctx, "daemon-reload")
	return err
}

// active reports whether the service runs.
func (u unit) active(ctx context.Context) bool {
	_, err := systemctl(ctx, "is-active", u.name())
	return err == nil
}

// failed returns an error with the last lines of the service's log.
func (u unit) failed(what string, err error) error {
	e := object.Errorf(object.CodeUnavailable, object.Ref{}, "%s: %w", what, err)
	e.Hint = "Its log: journalctl -u " + u.name() + ". After fixing the cause, run the same command again: it continues from here."
	if out, err := exec.Command("journalctl", "-u", u.name(), "-n", "5", "-o", "cat", "--no-pager").Output(); err == nil && len(out) > 0 {
		e.Hint += " It ends with:\n" + strings.TrimSpace(string(out))
	}
	return e
}

// systemctl runs a systemctl command and returns its output.
func systemctl(ctx context.Context, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(string(out)), err
}

// proxySettings returns the lines of an environment file that give a service the HTTP proxy of this command.
func proxySettings(getenv func(string) string) (lines string) {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", "", "\r", "")
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY"} {
		if value := cmp.Or(getenv(name), getenv(strings.ToLower(name))); value != "" {
			lines += name + `="` + quote.Replace(value) + "\"\n"
		}
	}
	return lines
}

// advertised returns the service's --advertise, or "".
func (u unit) advertised() string { return u.value("--advertise") }

// value returns the value of one of the service's flags, or "".
func (u unit) value(name string) string {
	for _, flag := range slices.Backward(u.flags()) {
		if value, ok := strings.CutPrefix(flag, name+"="); ok {
			return value
		}
	}
	return ""
}

var advertiseFlag = regexp.MustCompile(`--advertise[= ]+[^\s"]+`)

// setAdvertised replaces the service's --advertise, leaves the rest of its file alone, and reports whether that was a
// change. An empty host is none.
func (u unit) setAdvertised(host string) (changed bool, err error) {
	if was := u.advertised(); host == "" || was == "" || was == host {
		return false, nil
	}
	if !plainFlag.MatchString("--advertise=" + host) {
		return false, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--advertise is %q, which is not a hostname or an IP address", host)}
	}
	text, err := os.ReadFile(u.file())
	if err != nil {
		return false, err
	}
	return true, durable.Replace(u.file(), advertiseFlag.ReplaceAllLiteral(text, []byte("--advertise="+host)))
}
