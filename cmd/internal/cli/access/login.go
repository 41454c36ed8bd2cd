package access

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
)

// LoginCmd is `berth login`.
type LoginCmd struct {
	cli.JSONFlag
	OIDC      bool            `name:"oidc" xor:"by" help:"Log in at an identity provider. A person logs in with a browser. A CI job uses its OIDC token, which comes from --token-file, from BERTH_OIDC_TOKEN, or from GitHub Actions if the job has the permission id-token: write."`
	Browser   bool            `xor:"flow" group:"oidc" help:"Like --oidc, but always wait for a browser on this machine. The command prints the URL to open."`
	Device    bool            `xor:"flow" group:"oidc" help:"Like --oidc, but always print a code to enter in a browser on any device. This is the default over SSH and without a desktop."`
	Provider  string          `placeholder:"NAME" group:"oidc" help:"Identity provider to log in at with a browser, if the cluster has several."`
	Timeout   object.Duration `default:"10m" placeholder:"DURATION" group:"oidc" help:"How long to wait for the login in the browser."`
	Local     bool            `xor:"by,flow" group:"emergencies" help:"Issue a new administrator certificate. Run this as root on a master. It works even if all other certificates have expired and the master is down."`
	Data      string          `default:"/var/lib/berth/master" complete:"directory" placeholder:"DIR" group:"emergencies" help:"Data directory of the master, used with --local."`
	LocalTTL  time.Duration   `hidden:"" env:"BERTH_LOCAL_LOGIN_TTL" help:"Lifetime of the certificate from --local, for berth plan and apply."`
	Name      string          `placeholder:"NAME" help:"Name to record for you in the history, if the token does not set one. Default: your user name, or admin with --local."`
	Pin       string          `env:"BERTH_PIN" placeholder:"HASH" help:"Hash of the cluster's CA key for --oidc, as printed by berth token pin. Default: the pin of the cluster in the client configuration. A person is asked to confirm an unknown cluster."`
	Via       string          `env:"BERTH_VIA" placeholder:"[USER@]HOST" help:"SSH host through which this and later commands reach the masters. Separate several hosts with commas, or use none to connect directly. Default: the hosts in the client configuration."`
	As        string          `placeholder:"LOGIN" group:"oidc" help:"Name of the identity provider's login block to use. Default: the first block that matches the token."`
	Audience  string          `env:"BERTH_OIDC_AUDIENCE" default:"berth" placeholder:"AUDIENCE" group:"oidc" help:"Audience of the token requested from GitHub Actions, which must match the identity provider's. Other CI systems set the audience themselves."`
	TokenFile string          `env:"BERTH_OIDC_TOKEN_FILE" complete:"file" placeholder:"FILE" group:"oidc" help:"File that contains the OIDC token."`
}

// Run gets a certificate, stores it beside the client configuration, and makes its cluster the
// current one. The key never leaves this machine.
func (c *LoginCmd) Run(s *cli.Session) error {
	switch {
	case c.Browser, c.Device, c.OIDC && c.isPerson(s):
		return c.asPerson(s)
	case c.OIDC:
		return c.byIdentityToken(s)
	case c.Local:
		return c.OnMaster(s)
	}
	return c.byToken(s)
}

// byIdentityToken logs in with the identity token of a CI job.
func (c *LoginCmd) byIdentityToken(s *cli.Session) error {
	path := client.ConfigPath(s.Environ)
	file, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	name := s.Flags.Cluster
	if name == "" {
		name = file.Current
	}
	if name == "" {
		name = "ci"
	}
	if err := pki.CheckName(name); err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: "--cluster: " + err.Error()}
	}
	x := file.Clusters[name]
	to := c.routeTo(s, x)
	if len(to.addresses) == 0 {
		return ErrNoAddress()
	}
	pin := strings.ToLower(strings.TrimSpace(c.Pin))
	if pin == "" {
		if pin, err = client.Pin(name, s.Environ); err != nil {
			return &object.Error{Code: object.CodeInvalid, Message: "the pin of the cluster is missing, so its masters cannot be authenticated", Hint: "Set BERTH_PIN to the output of berth token pin on a machine with a login."}
		}
	}
	if err := checkPin(pin); err != nil {
		return err
	}
	token, err := c.token(s)
	if err != nil {
		return err
	}
	cl, err := to.connect(s, pki.PinnedTLS(pki.Token{CAHash: pin}))
	if err != nil {
		return err
	}
	defer cl.Close()
	key, csr, err := pki.NewRequest("login") // the masters choose the name
	if err != nil {
		return err
	}
	joined, err := cl.Login(s.Ctx, object.LoginRequest{Token: token, Login: c.As, CSR: string(csr)})
	if err != nil {
		return err
	}
	if x.Token != "" || x.Cert != "" && !strings.HasPrefix(x.Cert, loginDir) {
		name += "-login" // keep the user's own certificate
	}
	defer warnOfToken(s)
	return c.keep(s, path, file, name, to, joined, key)
}

func warnOfToken(s *cli.Session) {
	if s.Environ("BERTH_TOKEN") != "" {
		fmt.Fprintln(s.Stderr, "Warning: BERTH_TOKEN is set, and takes precedence over this login. Unset it.")
	}
}

func ErrNoAddress() error {
	return &object.Error{Code: object.CodeInvalid, Message: "no address of a master", Hint: "Set BERTH_ADDR, or give --address."}
}

// byToken logs a user in with a token of berth token create.
func (c *LoginCmd) byToken(s *cli.Session) error {
	text := s.Flags.Token
	if text == "" {
		if !s.Interactive() {
			return &object.Error{Code: object.CodeInvalid, Message: "no token to log in with",
				Hint: "Set BERTH_TOKEN to a token that an administrator created with: berth token create --role admin --name YOU. If the cluster has an identity provider, people and CI jobs log in with --oidc. Root on a master logs in with --local."}
		}
		fmt.Fprint(s.Stderr, "Token: ")
		f, ok := s.Stdin.(*os.File)
		if !ok {
			return errors.New("cannot read from the terminal")
		}
		var err error
		if text, err = s.ReadHidden(f); err != nil {
			return err
		}
	}
	token, err := pki.ParseToken(text)
	if err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: err.Error()}
	}
	path := client.ConfigPath(s.Environ)
	file, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	name, known, err := c.loginPlace(s, path, file, token.CAHash)
	if err != nil {
		return err
	}
	to := c.routeTo(s, known)
	if len(to.addresses) == 0 {
		return ErrNoAddress()
	}
	key, csr, err := pki.NewRequest("login") // the masters choose the name
	if err != nil {
		return err
	}
	cl, err := to.connect(s, pki.PinnedTLS(token))
	if err != nil {
		return err
	}
	defer cl.Close()
	request := object.JoinRequest{Token: text, Name: c.Name, CSR: string(csr)}
	joined, err := cl.Join(s.Ctx, request)
	if object.IsCode(err, object.CodeInvalid) && c.Name == "" { // neither the token nor a flag has a name
		request.Name = userName(s)
		joined, err = cl.Join(s.Ctx, request)
	}
	if err != nil {
		return err
	}
	if joined.Role == object.RoleNode || joined.Role == object.RoleMaster {
		return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("the token is for a %s", joined.Role), Hint: "Create one for a person with: berth token create --role admin --name NAME"}
	}
	return c.keep(s, path, file, name, to, joined, key)
}

// userName returns the name of the user of this machine, if a certificate can have it, or admin.
func userName(s *cli.Session) string {
	for _, v := range []string{"SUDO_USER", "USER", "USERNAME"} {
		if n := s.Env(v); n != "" && n != "root" && pki.CheckName(n) == nil {
			return n
		}
	}
	return "admin"
}

// loginPlace finds the cluster with the hash of an authority in the client configuration. It returns its
// entry and the name for its login: another name if the cluster already has a certificate that
// is not from a login.
func (c *LoginCmd) loginPlace(s *cli.Session, path string, file client.File, hash string) (name string, known client.Context, err error) {
	same := c.sameCluster(s, file, hash)
	if name = s.Flags.Cluster; name != "" {
		if err := pki.CheckName(name); err != nil {
			return "", known, &object.Error{Code: object.CodeInvalid, Message: "--cluster: " + err.Error()}
		}
		if x, ok := file.Clusters[name]; ok && (x.CA != "" || x.Token != "") && !same(name) {
			return "", known, &object.Error{Code: object.CodeExists, Message: fmt.Sprintf("%s has another cluster called %q", path, name), Hint: "Give this one another name with --cluster."}
		}
	} else {
		names := append([]string{file.Current}, slices.Sorted(maps.Keys(file.Clusters))...)
		if i := slices.IndexFunc(names, func(n string) bool { return n != "" && same(n) }); i >= 0 {
			name = names[i]
		} else {
			name = "berth"
			for n := 2; ; n++ {
				if _, taken := file.Clusters[name]; !taken {
					break
				}
				name = fmt.Sprintf("berth-%d", n)
			}
		}
	}
	x := file.Clusters[name]
	if x.Token != "" || x.Cert != "" && !strings.HasPrefix(x.Cert, loginDir) {
		name += "-login"
	}
	return name, x, nil
}

// storedPin returns the pin of a cluster in the client configuration, or "".
func storedPin(s *cli.Session, name string) string {
	pin, err := client.Pin(name, func(k string) string {
		if k == "BERTH_TOKEN" {
			return ""
		}
		return s.Environ(k)
	})
	if err != nil {
		return ""
	}
	return pin
}

// OnMaster issues an administrator's certificate with the authority's key, which only root on a
// master can read.
func (c *LoginCmd) OnMaster(s *cli.Session) error {
	files := pki.Files{Dir: filepath.Join(c.Data, "pki")}
	ca, err := files.CA()
	if errors.Is(err, fs.ErrPermission) {
		return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("you may not read the keys in %s", files.Dir), Hint: "Run it as root."}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return &object.Error{Code: object.CodeNotFound, Message: c.Data + " has no data of a master", Hint: "Run this on a master, with its data directory in --data."}
	}
	if err != nil {
		return err
	}
	own, err := files.Identity()
	if err != nil {
		return err
	}
	if c.Name == "" {
		c.Name = "admin"
	}
	key, csr, err := pki.NewRequest(c.Name)
	if err != nil {
		return err
	}
	request, err := pki.ParseRequest(csr)
	if err != nil {
		return err
	}
	chain, err := ca.IssueLogin(request, c.Name, string(object.RoleAdmin), "", cmp.Or(c.LocalTTL, pki.Lifetime(string(object.RoleAdmin))))
	if err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: err.Error()}
	}
	leaf, err := pki.Leaf(chain)
	if err != nil {
		return err
	}
	path := client.ConfigPath(s.Environ)
	file, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	name, known, err := c.loginPlace(s, path, file, ca.Hash())
	if err != nil {
		return err
	}
	if own := masterd.Address(c.Data); own != "" && !slices.Contains(known.Addresses, own) {
		known.Addresses = []string{own} // the configured masters may be gone, and this one names the others
	}
	to := c.routeTo(s, known)
	if len(to.addresses) == 0 {
		if founded, err := client.ReadFile(filepath.Join(c.Data, "admin", "config")); err == nil {
			to.addresses = founded.Clusters[founded.Current].Addresses
		}
	}
	if len(to.addresses) == 0 {
		to.addresses = own.Addresses()
	}
	if err := masterd.NoteIssued(c.Data, leaf); err != nil {
		return err
	}
	joined := object.Joined{Name: c.Name, Role: object.RoleAdmin, Certificate: string(chain), CA: string(ca.CertPEM()), Expires: leaf.NotAfter}
	return c.keep(s, path, file, name, to, joined, key)
}

// keep stores a certificate beside the client configuration, and makes its cluster the current one.
func (c *LoginCmd) keep(s *cli.Session, path string, file client.File, name string, to route, joined object.Joined, key []byte) error {
	before := file.Current
	dir := loginDir + name
	if own := filepath.Base(path); own != "config" { // another configuration in the directory may have a login to the same cluster
		dir += "@" + own
	}
	files := pki.Files{Dir: filepath.Join(filepath.Dir(path), dir)}
	if err := files.SaveRoot([]byte(joined.CA)); err != nil {
		return err
	}
	if err := files.SaveIdentity([]byte(joined.Certificate), key); err != nil {
		return err
	}
	file.Clusters[name] = client.Context{Addresses: to.addresses, Via: to.via, CA: dir + "/ca.crt", Cert: dir + "/tls.pem"}
	file.Current = name
	if err := file.Write(path); err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(loggedIn{Name: joined.Name, Role: joined.Role, Expires: joined.Expires, Cluster: name})
	}
	layout := "15:04:05 MST"
	if time.Until(joined.Expires) > 12*time.Hour {
		layout = "2006-01-02 15:04 MST"
	}
	fmt.Fprintf(s.Stdout, "Logged in as %s (%s) until %s.\n", joined.Name, joined.Role, joined.Expires.UTC().Format(layout))
	if before != "" && before != name {
		fmt.Fprintf(s.Stdout, "The current cluster is %s now; --cluster %s selects the previous one.\n", name, before)
	}
	return nil
}

// loginDir is the prefix of the directories for logins, beside the client configuration.
const loginDir = "pki/login-"

// loggedIn is the JSON output of login.
type loggedIn struct {
	Name    string      `json:"name"`
	Role    object.Role `json:"role"`
	Expires time.Time   `json:"expires"`
	Cluster string      `json:"cluster"`
}

var pinForm = regexp.MustCompile(`^[0-9a-f]{64}$`)

func checkPin(pin string) error {
	if !pinForm.MatchString(pin) {
		return &object.Error{Code: object.CodeInvalid, Message: "the pin is not a hash of 64 hexadecimal digits", Hint: "Copy the whole output of berth token pin."}
	}
	return nil
}

// token returns the identity token of the CI job.
func (c *LoginCmd) token(s *cli.Session) (string, error) {
	if c.TokenFile != "" {
		b, err := os.ReadFile(c.TokenFile)
		if err != nil {
			return "", err
		}
		if b, err = textfile.Plain(b); err != nil {
			return "", fmt.Errorf("%s: %w", c.TokenFile, err)
		}
		return strings.TrimSpace(string(b)), nil
	}
	if t := s.Env("BERTH_OIDC_TOKEN"); t != "" {
		return strings.TrimSpace(t), nil
	}
	at, bearer := s.Env("ACTIONS_ID_TOKEN_REQUEST_URL"), s.Env("ACTIONS_ID_TOKEN_REQUEST_TOKEN")
	if at == "" || bearer == "" {
		return "", &object.Error{Code: object.CodeInvalid, Message: "no identity token found",
			Hint: "In GitHub Actions, give the job permissions: { id-token: write }; in GitLab CI, id_tokens: { BERTH_OIDC_TOKEN: { aud: berth } }; elsewhere, set BERTH_OIDC_TOKEN or --token-file. A person without a terminal logs in with --browser or --device."}
	}
	return githubToken(s.Ctx, at, bearer, c.Audience)
}

// githubToken requests the job's token from the runner, with retries.
func githubToken(ctx context.Context, at, bearer, audience string) (string, error) {
	u, err := url.Parse(at)
	if err != nil {
		return "", fmt.Errorf("ACTIONS_ID_TOKEN_REQUEST_URL: %w", err)
	}
	q := u.Query()
	q.Set("audience", audience)
	u.RawQuery = q.Encode()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var failure error
	token, err := backoff.Retry(ctx, func() (token string, err error) {
		var retry bool
		if token, retry, failure = requestToken(ctx, u.String(), bearer); failure != nil && !retry {
			return "", backoff.Permanent(failure)
		}
		return token, failure
	}, backoff.WithBackOff(&backoff.ExponentialBackOff{InitialInterval: 200 * time.Millisecond, Multiplier: 2, MaxInterval: time.Minute}))
	if err != nil {
		return "", fmt.Errorf("cannot get the job's identity token from GitHub: %w", failure)
	}
	return token, nil
}

// requestToken sends one request, and reports whether a failure may be temporary.
func requestToken(ctx context.Context, at, bearer string) (token string, again bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return "", false, err
	}
	r.Header.Set("Authorization", "Bearer "+bearer)
	r.Header.Set("Accept", "application/json")
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		return "", true, errors.New(object.HideCredentials(err.Error()))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests, errors.New(resp.Status)
	}
	var out struct {
		Value string `json:"value"`
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&out); err != nil || out.Value == "" {
		return "", true, errors.New("the response has no token")
	}
	return out.Value, false, nil
}

// TokenPinCmd is `berth token pin`.
type TokenPinCmd struct{ cli.JSONFlag }

// Run prints only the pin on standard output, for scripts.
func (c *TokenPinCmd) Run(s *cli.Session) error {
	pin, err := client.Pin(s.Flags.Cluster, s.Environ)
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(map[string]string{"pin": pin})
	}
	fmt.Fprintln(s.Stdout, pin)
	return nil
}
