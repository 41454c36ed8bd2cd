package ingress

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// acmeDir is the ingress's data directory, which has its accounts and certificates; if it is empty, nothing is
// stored. The files have the layout of certmagic, which releases up to format 3 use, so that neither an upgrade
// nor a downgrade needs new certificates.
type acmeDir string

var (
	fileNameEscapes = strings.NewReplacer(" ", "_", "+", "_plus_", "*", "wildcard_", ":", "-")
	notInFileName   = regexp.MustCompile(`[^\w@.-]`)
)

func fileName(s string) string {
	s = fileNameEscapes.Replace(strings.ToLower(strings.TrimSpace(s)))
	return strings.ReplaceAll(notInFileName.ReplaceAllString(s, ""), "..", "")
}

// caName returns the name of the directories of a CA.
func caName(how object.ACME) string {
	u, err := url.Parse(how.Directory)
	if err != nil {
		return fileName(how.Directory)
	}
	return fileName(strings.TrimSuffix(u.Host+"-"+strings.Trim(strings.ReplaceAll(u.Path, "/", "-"), "-"), "-"))
}

func (d acmeDir) certificates() string { return filepath.Join(string(d), "acme", "certificates") }

// site returns the path of a host's files, without their extensions.
func (d acmeDir) site(how object.ACME, host string) string {
	return filepath.Join(d.certificates(), caName(how), fileName(host), fileName(host))
}

// siteDirs returns the directories of all stored certificates. Each is named after its host.
func (d acmeDir) siteDirs() []string {
	if d == "" {
		return nil
	}
	dirs, _ := fs.Glob(os.DirFS(d.certificates()), "*/*") // the pattern is valid
	for i, dir := range dirs {
		dirs[i] = filepath.Join(d.certificates(), dir)
	}
	return dirs
}

func hostOfDir(dir string) string { return strings.Replace(filepath.Base(dir), fileName("*"), "*", 1) }

// otherSites is like site, for the stored certificates of a host from other CAs.
func (d acmeDir) otherSites(how object.ACME, host string) (sites []string) {
	cas, _ := os.ReadDir(d.certificates()) // it is missing before the first certificate
	for _, ca := range cas {
		if ca.Name() != caName(how) {
			sites = append(sites, filepath.Join(d.certificates(), ca.Name(), fileName(host), fileName(host)))
		}
	}
	return sites
}

// load returns the certificate at the result of site, and the epoch of its host, which is 0 if it is unknown.
func (d acmeDir) load(site string) (_ object.KeyPair, epoch uint64, ok bool) {
	if d == "" {
		return object.KeyPair{}, 0, false
	}
	chain, chainErr := os.ReadFile(site + ".crt")
	key, keyErr := os.ReadFile(site + ".key")
	if text, err := os.ReadFile(site + ".epoch"); err == nil {
		epoch, _ = strconv.ParseUint(string(text), 10, 64)
	}
	return object.KeyPair{Chain: string(chain), Key: string(key)}, epoch, chainErr == nil && keyErr == nil
}

// store makes a certificate the only stored one of its host.
func (d acmeDir) store(how object.ACME, host string, pair object.KeyPair, epoch uint64) error {
	at := d.site(how, host)
	for _, file := range []struct{ extension, content string }{
		{".key", pair.Key},
		{".crt", pair.Chain},
		{".json", fmt.Sprintf(`{"sans":[%q],"issuer_data":{}}`, host)},
		{".epoch", strconv.FormatUint(epoch, 10)},
	} {
		if err := d.write(at+file.extension, []byte(file.content)); err != nil {
			return err
		}
	}
	return d.remove(d.otherSites(how, host))
}

// remove deletes the files of sites.
func (d acmeDir) remove(sites []string) (err error) {
	if d == "" {
		return nil
	}
	for _, site := range sites {
		err = errors.Join(err, os.RemoveAll(filepath.Dir(site)))
	}
	return err
}

// removeCertificates deletes all certificates with their keys, and keeps the accounts.
func (d acmeDir) removeCertificates() error {
	if d == "" {
		return nil
	}
	return os.RemoveAll(d.certificates())
}

func (d acmeDir) write(file string, content []byte) error {
	if d == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return durable.Replace(file, content)
}

// accountKey returns the key of an account. It creates one if the file is missing or damaged.
func (d acmeDir) accountKey(how object.ACME) (*ecdsa.PrivateKey, error) {
	email := cmp.Or(how.Email, "default")
	user, _, _ := strings.Cut(email, "@")
	file := filepath.Join(string(d), "acme", "acme", caName(how), "users", fileName(email), fileName(user)+".key")
	if d != "" {
		text, err := os.ReadFile(file)
		if err != nil && !os.IsNotExist(err) {
			return nil, err
		}
		if block, _ := pem.Decode(text); block != nil {
			if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
				return key, nil
			}
		}
	}
	key, text, err := newKey()
	if err != nil {
		return nil, err
	}
	return key, d.write(file, text)
}

// newKey returns a private key, and the same in PEM.
func newKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	der, err := x509.MarshalECPrivateKey(key)
	return key, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}), err
}
