package access

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// route has the addresses of a cluster's masters, and the SSH hosts through which they are reached.
type route struct{ addresses, via []string }

// routeTo returns the route to a cluster of the client configuration. The flags take precedence.
func (c *LoginCmd) routeTo(s *cli.Session, known client.Context) route {
	r := route{known.Addresses, known.Via}
	if s.Flags.Address != "" {
		r.addresses = client.Addresses(s.Flags.Address)
	}
	if c.Via != "" {
		r.via = openssh.SplitHosts(c.Via)
	}
	return r
}

func (r route) connect(s *cli.Session, config *tls.Config) (*client.Client, error) {
	return s.NewClient(client.Config{Addrs: r.addresses, Via: r.via, TLS: config})
}

// SaveLogin stores a certificate and its key as berth login does, and makes their cluster the current one.
func SaveLogin(s *cli.Session, addresses, via []string, joined object.Joined, key []byte) error {
	block, _ := pem.Decode([]byte(joined.CA))
	if block == nil {
		return errors.New("the login has no CA certificate")
	}
	ca, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	path := client.ConfigPath(s.Environ)
	file, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	var c LoginCmd
	name, _, err := c.loginPlace(s, path, file, pki.Hash(ca))
	if err != nil {
		return err
	}
	return c.keep(s, path, file, name, route{addresses, via}, joined, key)
}
