package browser

import (
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/client"
)

// terminal gives the laptop's commands a terminal as standard input, and returns its keyboard.
func (l *laptop) terminal() io.Writer {
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		l.t.Skip("this system has no terminals:", err)
	}
	l.t.Cleanup(func() { keyboard.Close() })
	if err := unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		l.t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err != nil {
		l.t.Fatal(err)
	}
	terminal, err := os.OpenFile("/dev/pts/"+strconv.Itoa(n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { terminal.Close() })
	l.stdin = terminal
	return keyboard
}

// A person in an SSH session has nothing but the address of a master.
func TestLoginWithOnlyTheAddress(t *testing.T) {
	t.Parallel()
	corp := &issuer{}
	corp.start(t)
	w, other := newLoginWorld(t, fmt.Sprintf(provider, "corp", corp.url, "")), newLoginWorld(t, `config_map "other" {}`)
	kim := w.laptop(t)
	kim.pin, kim.env["SSH_CONNECTION"] = "", "192.0.2.1 50000 192.0.2.7 22"
	keyboard := kim.terminal()
	login := func(pin, answer string, args ...string) *process {
		p := kim.start(append([]string{"login", "--oidc"}, args...)...)
		p.prints(`(?s)` + pin + `.*type 'yes'`)
		fmt.Fprintln(keyboard, answer)
		return p
	}
	login(w.pin, "").fails(1, `not confirmed`)
	login(w.pin, other.pin).fails(1, `presents a different pin`)

	// A job with a terminal does not wait for a person.
	kim.env["CI"] = "true"
	kim.start("login", "--oidc", "--pin", w.pin).fails(1, `(?i)no identity token found`)
	kim.env["CI"] = ""

	login(w.pin, strings.ToUpper(w.pin)).answer("allow").ends(0, `(?s)confirm the code.*`+loggedIn)

	// The login to one cluster is no reason to trust another one.
	login(other.pin, "yes", "--address", other.Addresses()[0]).ends(1, `no identity provider for logins with a browser`)

	// If another cluster answers at a known address, there is no question to answer carelessly.
	path := client.ConfigPath(kim.env.Get)
	file, err := client.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	moved := file.Clusters[file.Current]
	moved.Addresses = other.Addresses()
	file.Clusters[file.Current] = moved
	if err := file.Write(path); err != nil {
		t.Fatal(err)
	}
	kim.start("login", "--oidc", "--address", other.Addresses()[0]).ends(1, `does not belong to the cluster with the pin `+w.pin)

	// A known cluster is trusted at a new address.
	kim.start("login", "--oidc", "--browser").answer("allow").ends(0, loggedIn)
}
