package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/textfile"
)

// File is the client's configuration, ~/.berth/config unless BERTH_CONFIG names
// another, as JSON:
//
//	{
//	  "current": "dev",
//	  "clusters": {
//	    "dev": {"addresses": ["10.0.0.1:7400"], "ca": "dev/ca.crt", "cert": "dev/tls.pem", "key": "dev/tls.pem"}
//	  }
//	}
//
// Paths are relative to the file's directory.
type File struct {
	Current  string             `json:"current,omitempty"`
	Clusters map[string]Context `json:"clusters"`
}

// Context has the addresses and credentials for one cluster.
type Context struct {
	Addresses []string `json:"addresses"`
	CA        string   `json:"ca,omitempty"`
	Cert      string   `json:"cert,omitempty"`
	Key       string   `json:"key,omitempty"`
	Token     string   `json:"token,omitempty"`
	// Via has the SSH hosts through which the addresses are reached; see Config.Via. File.Write stores them in a
	// second file, whose name ends with ".via".
	Via []string `json:"-"`
}

// ConfigPath returns the path of the configuration file; environ is os.Getenv or similar.
func ConfigPath(environ func(string) string) string {
	if p := environ("BERTH_CONFIG"); p != "" {
		return p
	}
	home := environ("HOME")
	if home == "" {
		home, _ = os.UserHomeDir() // empty: the working directory
	}
	return filepath.Join(home, ".berth", "config")
}

// ReadFile reads a configuration file; one that does not exist is empty.
func ReadFile(path string) (File, error) {
	f := File{Clusters: map[string]Context{}}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err != nil {
		return f, object.Errorf(object.CodeInvalid, object.Ref{}, "the client's configuration: %w", err)
	}
	if b, err = textfile.Plain(b); err == nil {
		if at, detail := textfile.JSONMistake(string(b)); detail != "" {
			err = fmt.Errorf("line %d: %s", 1+bytes.Count(b[:at], []byte("\n")), strings.TrimSuffix(detail, "."))
		} else {
			dec := json.NewDecoder(bytes.NewReader(b))
			dec.DisallowUnknownFields()
			err = dec.Decode(&f)
		}
	}
	if err != nil {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "the client's configuration %s cannot be read: %w", path, err)
		e.Hint = "Correct it, or move it away and let berth write a new one."
		return f, e
	}
	if f.Clusters == nil {
		f.Clusters = map[string]Context{}
	}
	return f, f.addVia(path)
}

// Write replaces the file at path, or the target of a link there. Only its owner can read it, since
// it may contain tokens.
func (f File) Write(path string) error {
	b, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.Chmod(path, 0o600); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := f.writeVia(path); err != nil {
		return err
	}
	return durable.Write(path, 0o600, func(w io.Writer) error { _, err := w.Write(append(b, '\n')); return err })
}

// Load returns the cluster to use, with the credentials. name selects a cluster of the
// configuration file; empty means BERTH_CLUSTER, then the file's current one. BERTH_ADDR and BERTH_VIA
// (comma-separated) and BERTH_TOKEN override the file. Unless BERTH_ADDR is set, the client caches
// the addresses of all masters in a file beside the configuration.
func Load(name string, environ func(string) string) (Config, error) {
	var c Config
	name, x, path, err := choose(name, environ)
	if err != nil {
		return c, err
	}
	c.Addrs, c.Token = x.Addresses, x.Token
	if a := environ("BERTH_ADDR"); a != "" {
		c.Addrs = Addresses(a)
	} else if len(c.Addrs) > 0 {
		c.Name = name
		c.MastersFile = filepath.Join(filepath.Dir(path), "masters-"+url.PathEscape(name)+".json")
	}
	c.Via, c.SSHConfig = x.via(c.Addrs, environ), environ("BERTH_SSH_CONFIG")
	if t := environ("BERTH_TOKEN"); t != "" {
		c.Token = t
	} else if x.Cert != "" {
		if err := x.load(filepath.Dir(path), &c); err != nil {
			return c, err
		}
	}
	if t, err := pki.ParseToken(c.Token); err == nil && c.TLS == nil {
		c.Authority = t.CAHash
	}
	return c, nil
}

// Addresses splits BERTH_ADDR at commas and spaces.
func Addresses(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' })
}

// choose finds a cluster in the configuration file. It returns its name, its entry in the file, and
// the file's path.
func choose(name string, environ func(string) string) (chosen string, x Context, path string, err error) {
	path = ConfigPath(environ)
	f, err := ReadFile(path)
	if err != nil {
		return name, x, path, err
	}
	chosen = name
	if chosen == "" {
		chosen = environ("BERTH_CLUSTER")
	}
	if chosen == "" {
		chosen = f.Current
	}
	x, known := f.Clusters[chosen]
	if chosen != "" && !known {
		names := slices.Sorted(maps.Keys(f.Clusters))
		e := object.Errorf(object.CodeNotFound, object.Ref{}, "%s has no cluster %q", path, chosen)
		e.Hint = object.DidYouMean(chosen, names)
		if e.Hint == "" && len(names) > 0 {
			e.Hint = "It has " + strings.Join(names, ", ") + "."
		}
		return chosen, x, path, e
	}
	return chosen, x, path, nil
}

// load reads the context's certificate into a configuration.
func (x Context) load(dir string, c *Config) error {
	key := x.Key
	if key == "" {
		key = x.Cert
	}
	files := [3]string{x.Cert, key, x.CA}
	var b [3][]byte
	var before os.FileInfo // of the certificate
	for i, p := range files {
		if !filepath.IsAbs(p) {
			p = filepath.Join(dir, p)
		}
		files[i] = filepath.Clean(p)
		if i == 0 {
			before, _ = os.Stat(p) // reading the file returns the error
		}
		var err error
		if b[i], err = os.ReadFile(p); err != nil {
			e := object.Errorf(object.CodeInvalid, object.Ref{}, "the client's certificate: %w", err)
			e.Hint = "Correct the paths in the client's configuration, or join again."
			return e
		}
	}
	if files[0] == files[1] {
		b[1] = b[0] // another command may have renewed it between the two reads
	}
	id, err := pki.NewIdentity(b[0], b[1], b[2])
	if err != nil {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "the client's certificate: %w", fmt.Errorf("%s: %w", x.Cert, err))
	}
	if info, err := os.Stat(files[2]); err == nil && info.Mode().Perm()&0o200 != 0 && ownFile(info) {
		id.KeepTrustIn(files[2])
	}
	c.TLS, c.Authority = id.ClientTLS(pki.RoleMaster, ""), id.Origin()
	c.Certificate = newCertificate(b[0], b[2], files[0], files[1])
	c.files = &certificateFiles{identity: id, cert: files[0], key: files[1], read: before}
	return nil
}
