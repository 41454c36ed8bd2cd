package apply

import (
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/machines/ssh"
)

// server simulates a machine that has one role. Instead of running the scripts of package host, which has its own tests
// of them, it starts and stops its member of the test's cluster.
type server struct {
	site *site
	name string
	role object.Role

	mu                           sync.Mutex
	off, locked, joined          bool
	boots                        int
	uploaded, installed, running string // versions
	flags, mark                  string
	address, guard               string
	blocked, updates, recovered  bool
	wasMarked                    bool
	snapshots                    int
	killed                       []string // the pods that were running when it shut down
}

func (s *server) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return s.site.Dial(ctx, network, address)
}

func (s *server) Close() {}

func (s *server) Lock(context.Context, string) (machineLock, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.locked {
		return nil, ssh.ErrLocked
	}
	s.locked = true
	return s, nil
}

func (s *server) Lost() <-chan struct{} { return nil }

func (s *server) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.locked = false
}

var scriptName = regexp.MustCompile(`# Usage: (\w+)\.sh|^cat .*/(boot_id)$`)

func (s *server) Run(ctx context.Context, c ssh.Command) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c.Step && !s.locked {
		return nil, fmt.Errorf("%s was changed without its lock", s.name)
	}
	match := scriptName.FindStringSubmatch(c.Script)
	if match == nil {
		return nil, fmt.Errorf("cannot simulate %q", c.Script)
	}
	var input []byte
	if c.Stdin != nil {
		input, _ = io.ReadAll(c.Stdin)
	}
	out, err := s.simulate(ctx, match[1]+match[2], c.Args, string(input))
	return []byte(out), err
}

func (s *server) simulate(ctx context.Context, script string, args []string, input string) (string, error) {
	switch script {
	case "probe":
		return s.probe(args), nil
	case "boot_id":
		return s.bootID(), nil
	case "admin":
		return sections(s.site.credentials(args[0], object.RoleAdmin)), nil
	case "check":
		return "[]", nil
	case "uploaded":
	case "upload":
		content, err := gzip.NewReader(strings.NewReader(input))
		if err != nil {
			return "", err
		}
		program, _ := io.ReadAll(content)
		s.uploaded = string(program) // The content of a program is its version.
	case "activate":
		if s.installed != args[0] && s.uploaded != args[0] {
			return "", fmt.Errorf("%s was not uploaded", args[0])
		}
		s.installed = args[0]
	case "enter":
		return s.enter(ctx, args[0], strings.TrimSpace(input))
	case "mark":
		if args[0] != "read" {
			s.mark = input
			s.wasMarked = s.wasMarked || input != ""
		}
		return sections(map[string]string{"mark": s.mark}), nil
	case "guard":
		s.guard = input
	case "paths":
		return s.testPaths(args[0], args[1:]), nil
	case "packages":
	case "updates":
		s.updates = true
	case "readdress":
		s.flags = "--advertise=" + args[0]
	case "recover":
		return s.recover(args[0]), nil
	case "snapshot":
		s.snapshots++
	case "service":
		s.control(args[0], args[2:])
	case "upgrade":
		s.control("restart", nil)
	case "stop":
		s.shutDown()
	case "reboot":
		s.shutDown()
		s.boots++
		s.start()
	case "leave":
		s.shutDown()
		s.joined = false
	default:
		return "", fmt.Errorf("cannot simulate %s.sh", script)
	}
	return "", nil
}

func (s *server) bootID() string { return fmt.Sprint(s.name, "-", s.boots) }

// probe describes a machine that has the required programs.
func (s *server) probe(required []string) string {
	build := func(version string) string {
		if version == "" {
			return ""
		}
		return fmt.Sprintf(`{"berth": %q, "format": "%d"}`, version, object.Format)
	}
	found := map[string]string{
		"uname":       "Linux 6.1.0 x86_64",
		"systemd":     "",
		"boot":        s.bootID(),
		"controllers": "cpu memory pids",
		"programs":    strings.Join(required, " "),
		"installed":   build(s.installed),
		"mark":        s.mark,
		"addresses":   s.address,
		"guard":       s.guard,
		"updater":     "off",
	}
	for _, role := range []string{"master", "node"} {
		found[role+".has"] = ""
		found[role+".data"] = "/var/lib/berth/" + role
		found[role+".free"] = "10000000 4096"
	}
	if !s.joined {
		return sections(found)
	}
	role := string(s.role)
	found[role+".has"] = "settings keys"
	found[role+".certificate"] = s.site.credentials(s.name, s.role)["identity"]
	found[role+".running"] = build(s.running)
	found[role+".flags"] = s.flags
	found[role+".started"] = s.flags
	if s.role == object.RoleMaster {
		found["master.address"] = s.site.Address(s.name)
	}
	return sections(found)
}

func sections(parts map[string]string) string {
	var text strings.Builder
	for name, content := range parts {
		text.WriteString("\x00" + name + "\n" + content)
	}
	return text.String() + "\x00end\n"
}

// enter creates or joins the cluster. The master of a new cluster is already running, unknown to the executor.
func (s *server) enter(ctx context.Context, action, token string) (string, error) {
	s.joined = true
	if action == "create" {
		s.running = s.installed
		return fmt.Sprintf(`{"cluster": %q}`, s.site.id), nil
	}
	_, csr, err := pki.NewRequest(s.name)
	if err != nil {
		return "", err
	}
	if _, err := s.site.client.Join(ctx, object.JoinRequest{Token: token, Name: s.name, CSR: string(csr)}); err != nil {
		return "", err
	}
	s.site.addNode(s)
	s.running = s.installed
	return "", nil
}

func (s *server) control(action string, arguments []string) {
	for _, argument := range arguments {
		if flag, ok := strings.CutPrefix(argument, "--"+string(s.role)+"-flag="); ok {
			s.flags = flag
		}
	}
	if action == "restart" {
		s.stop()
	}
	s.start()
}

func (s *server) start() {
	if s.running != "" {
		return
	}
	s.running = s.installed
	if s.role == object.RoleMaster {
		s.site.Restart(s.name)
	} else {
		s.site.Node(s.name).Start()
	}
}

func (s *server) stop() {
	s.running = ""
	if s.role == object.RoleMaster {
		s.site.Stop(s.name)
	} else {
		s.site.Node(s.name).Stop()
	}
}

// shutDown stops the service, and records the pods that end with it.
func (s *server) shutDown() {
	s.killed = append(s.killed, s.site.podsOn(s.name)...)
	s.stop()
}

// credentials returns a new certificate with its key, and the cluster's CA.
func (s *site) credentials(name string, role object.Role) map[string]string {
	dir := s.t.TempDir()
	s.WriteIdentity(dir, name, role)
	identity, _ := os.ReadFile(filepath.Join(dir, "tls.pem"))
	ca, _ := os.ReadFile(filepath.Join(dir, "ca.crt"))
	return map[string]string{"identity": string(identity), "ca": string(ca)}
}
