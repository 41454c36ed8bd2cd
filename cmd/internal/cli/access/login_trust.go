package access

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// trustedCluster returns the pin of and the route to the cluster that a person logs in to. The pin
// comes from --pin or the client configuration, or else the person confirms it. The master names the
// issuer and receives the identity token, so a false one could log in as the person.
func (c *LoginCmd) trustedCluster(s *cli.Session, file client.File) (pin string, to route, err error) {
	names := slices.Sorted(maps.Keys(file.Clusters))
	known := cmp.Or(s.Flags.Cluster, file.Current)
	if s.Flags.Address != "" && s.Flags.Cluster == "" {
		known = clusterAt(file, append([]string{file.Current}, names...), client.Addresses(s.Flags.Address))
	}
	to = c.routeTo(s, file.Clusters[known])
	if len(to.addresses) == 0 {
		return "", to, ErrNoAddress()
	}
	if pin = strings.ToLower(strings.TrimSpace(c.Pin)); pin != "" {
		return pin, to, checkPin(pin)
	}
	if _, ok := file.Clusters[known]; ok {
		if pin = storedPin(s, known); pin != "" {
			return pin, to, nil
		}
	}
	if pin, err = offeredPin(s, to); err != nil {
		return "", to, err
	}
	if slices.ContainsFunc(names, func(n string) bool { return storedPin(s, n) == pin }) { // a new address of a known cluster
		return pin, to, nil
	}
	return pin, to, confirmPin(s, to.addresses, pin)
}

// clusterAt returns the first of the named clusters that has one of the addresses, or "".
func clusterAt(file client.File, names, addresses []string) string {
	for _, name := range names {
		if slices.ContainsFunc(file.Clusters[name].Addresses, func(a string) bool { return slices.Contains(addresses, a) }) {
			return name
		}
	}
	return ""
}

// offeredPin returns the unverified pin of the CA that a master presents.
func offeredPin(s *cli.Session, to route) (string, error) {
	state, err := handshake(s, to)
	if err != nil {
		return "", err
	}
	return pinsOf(state)[0], nil
}

// handshake returns the unverified certificates of a master, among which is a CA. It ends the handshake
// there, so it sends no request.
func handshake(s *cli.Session, to route) (tls.ConnectionState, error) {
	offered := make(chan tls.ConnectionState, 1)
	config := pki.PinnedTLS(pki.Token{})
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if len(pinsOf(state)) > 0 {
			select {
			case offered <- state:
			default:
			}
		}
		return &pki.Problem{Message: "the server is not a master of a Berth cluster", Hint: "check the address"}
	}
	cl, err := s.NewClient(client.Config{Addrs: to.addresses, Via: to.via, TLS: config, Patience: -1})
	if err != nil {
		return tls.ConnectionState{}, err
	}
	defer cl.Close()
	_, err = cl.LoginProviders(s.Ctx)
	select {
	case state := <-offered:
		return state, nil
	default:
		return tls.ConnectionState{}, err
	}
}

// pinsOf returns the pins of the CAs that a server has presented.
func pinsOf(state tls.ConnectionState) (pins []string) {
	for _, c := range state.PeerCertificates {
		if c.IsCA {
			pins = append(pins, pki.Hash(c))
		}
	}
	return pins
}

// confirmPin asks the person whether to trust a cluster, as ssh does for an unknown host.
func confirmPin(s *cli.Session, addresses []string, pin string) error {
	if !s.Interactive() {
		return &object.Error{Code: object.CodeInvalid, Message: "the pin of the cluster is missing, so its masters cannot be authenticated",
			Hint: "Set --pin to the output of berth token pin on a machine with a login, or run this command in a terminal to confirm the pin."}
	}
	fmt.Fprintf(s.Stderr, "This machine does not know the cluster at %s yet. It presents the pin\n\n  %s\n\n"+
		"Compare it with the pin from your administrator (berth token pin). A false cluster could log in as you.\n"+
		"Paste the administrator's pin, or type 'yes' if both are the same: ", strings.Join(addresses, ", "), pin)
	answer, err := s.ReadLine()
	fmt.Fprintln(s.Stderr)
	switch answer = strings.ToLower(strings.TrimSpace(answer)); {
	case err == nil && (answer == "yes" || answer == pin):
		return nil
	case s.Ctx.Err() != nil:
		return s.Ctx.Err()
	case pinForm.MatchString(answer):
		return &object.Error{Code: object.CodeUnauthorized, Message: "the cluster presents a different pin from the one you entered", Hint: "Check the address, and inform your administrator."}
	}
	return &object.Error{Code: object.CodeUnauthorized, Message: "the pin was not confirmed, so nothing was sent to the cluster"}
}

// pinnedTLS is pki.PinnedTLS with an error for people who have no token.
func pinnedTLS(pin string) *tls.Config {
	config := pki.PinnedTLS(pki.Token{CAHash: pin})
	verify := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if !slices.Contains(pinsOf(state), pin) {
			return &pki.Problem{Message: "the master does not belong to the cluster with the pin " + pin,
				Hint: "check the address. If the cluster was replaced, get its new pin from an administrator and pass it with --pin"}
		}
		return verify(state)
	}
	return config
}

// sameCluster returns a function that reports whether a cluster of the client configuration is the one with a
// pin. A rotation of the CA may lie between that pin and the stored one. Therefore, the cluster that the flags
// select also matches if a master at its stored addresses has a certificate that is valid under both pins.
func (c *LoginCmd) sameCluster(s *cli.Session, file client.File, pin string) func(name string) bool {
	names := append([]string{file.Current}, slices.Sorted(maps.Keys(file.Clusters))...)
	selected := cmp.Or(s.Flags.Cluster, file.Current)
	if s.Flags.Address != "" && s.Flags.Cluster == "" {
		selected = clusterAt(file, names, client.Addresses(s.Flags.Address))
	}
	return func(name string) bool {
		stored := storedPin(s, name)
		if stored == pin || stored == "" || name != selected {
			return stored == pin
		}
		known := file.Clusters[name]
		state, err := handshake(s, route{known.Addresses, c.routeTo(s, known).via})
		return err == nil && pinnedTLS(pin).VerifyConnection(state) == nil && pinnedTLS(stored).VerifyConnection(state) == nil
	}
}
