package access

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// CertCmd groups the commands for certificates.
type CertCmd struct {
	List   CertListCmd   `cmd:"" default:"withargs" help:"List the valid certificates."`
	Revoke CertRevokeCmd `cmd:"" help:"Revoke one certificate, or all certificates issued to a name."`
	Renew  CertRenewCmd  `cmd:"" help:"Replace the ACME certificate of an ingress and its key."`

	RotateCA CertRotateCACmd `cmd:"" name:"rotate-ca" help:"Replace the cluster's CA and all certificates, and retire the old CA."`
}

// CertListCmd is `berth cert list`.
type CertListCmd struct {
	cli.JSONFlag
	All bool `help:"Include renewed, expired and revoked certificates."`
}

// Run lists the certificates of people first, then those of machines.
func (c *CertListCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	page, err := cl.List(s.Ctx, object.KindCertificate, client.ListOptions{})
	if err != nil {
		return err
	}
	now := time.Now()
	renewed := map[string]bool{}
	for _, o := range page.Items {
		if x, ok := o.Object.(*object.Certificate); ok && x.Spec.Revoked.IsZero() {
			renewed[x.Spec.Renews] = true
		}
	}
	page.Items = slices.DeleteFunc(page.Items, func(o object.Any) bool {
		x, ok := o.Object.(*object.Certificate)
		return !ok || !c.All && (renewed[x.Name] || !x.Spec.Revoked.IsZero() || !now.Before(x.Spec.Expires))
	})
	if c.JSON {
		return s.JSON(page)
	}
	if len(page.Items) == 0 {
		fmt.Fprintln(s.Stderr, "There are no certificates that you may see. See your own with: berth auth whoami")
		return nil
	}
	machine := func(o object.Any) int {
		return slices.Index([]object.Role{object.RoleMaster, object.RoleNode}, o.Object.(*object.Certificate).Spec.Role)
	}
	slices.SortStableFunc(page.Items, func(a, b object.Any) int {
		x, y := a.Object.(*object.Certificate), b.Object.(*object.Certificate)
		if d := machine(a) - machine(b); d != 0 {
			return d
		}
		if d := strings.Compare(x.Spec.Holder, y.Spec.Holder); d != 0 {
			return d
		}
		return x.Spec.Issued.Compare(y.Spec.Issued)
	})
	rows := [][]string{{"SERIAL", "NAME", "ROLE", "ISSUED", "EXPIRES", "BY", "COMMENT"}}
	if c.All {
		rows[0] = append(rows[0], "STATE")
	}
	for _, o := range page.Items {
		x := o.Object.(*object.Certificate)
		row := []string{shortSerial(x.Name), x.Spec.Holder, string(x.Spec.Role), day(x.Spec.Issued), day(x.Spec.Expires), issuer(x), x.Spec.Comment}
		if c.All {
			state := "good"
			switch {
			case !x.Spec.Revoked.IsZero():
				state = "revoked " + day(x.Spec.Revoked)
			case !now.Before(x.Spec.Expires):
				state = "expired"
			case renewed[x.Name]:
				state = "renewed"
			}
			row = append(row, state)
		}
		for i, cell := range row {
			if cell == "" {
				row[i] = "-"
			}
		}
		rows = append(rows, row)
	}
	defer noteCA(s, cl)
	return s.Table(rows...)
}

// day formats a time for the table of certificates.
func day(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("2006-01-02 15:04")
}

// shortSerial returns the part of a serial number that users have to type.
func shortSerial(s string) string {
	if strings.HasPrefix(s, object.CertificatesOf) {
		return "(unlisted)"
	}
	return s[:min(12, len(s))]
}

// issuer returns who issued the certificate: a login, or the name of an identity.
func issuer(x *object.Certificate) string {
	if x.Spec.Login != "" && x.Spec.Token == "" {
		return "login " + x.Spec.Login
	}
	return x.Spec.By
}

// CertRevokeCmd is `berth cert revoke`.
type CertRevokeCmd struct {
	Certificate string `arg:"" name:"serial|name" help:"Serial number of a certificate, or its first digits. The name of a user or node selects all of its certificates."`
}

// Run revokes certificates, and prints which tokens ended with them and which credentials are still
// valid.
func (c *CertRevokeCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	name := c.Certificate
	if strings.Contains(name, ":") {
		name = pki.ParseSerial(name)
	}
	if err := pki.CheckName(name); err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q is neither a name nor a serial number", c.Certificate), Hint: "berth cert list shows both."}
	}
	before, err := cl.Tokens(s.Ctx)
	if err != nil {
		return err
	}
	done, err := cl.Delete(s.Ctx, object.Ref{Kind: object.KindCertificate, Name: name}, 0)
	if err != nil {
		return err
	}
	first, ok := done.Object.Object.(*object.Certificate)
	if !ok {
		return object.Errorf(object.CodeInternal, object.Ref{}, "the masters did not return the revoked certificate")
	}
	list, err := client.List[*object.Certificate](s.Ctx, cl, object.KindCertificate, client.ListOptions{})
	if object.IsCode(err, object.CodeUnauthorized) {
		fmt.Fprintf(s.Stdout, "Revoked %s, including the certificate of this login. Log in again, for example by applying your machine blocks.\n", name)
		return nil
	}
	if err != nil {
		return err
	}
	var serials, others []string
	machines := 0
	for _, x := range list {
		switch {
		case strings.HasPrefix(x.Name, object.CertificatesOf):
		case x.Version == done.Index:
			serials = append(serials, shortSerial(x.Name))
		case x.Spec.By == first.Spec.Holder && x.Spec.By != "" && x.Spec.Holder != x.Spec.By && x.Spec.Revoked.IsZero() && time.Now().Before(x.Spec.Expires):
			if x.Spec.Role == object.RoleNode || x.Spec.Role == object.RoleMaster {
				machines++
				continue
			}
			others = append(others, fmt.Sprintf("%s %s (%s)", x.Spec.Role, x.Spec.Holder, shortSerial(x.Name)))
		}
	}
	who := first.Spec.Holder
	if who == "" {
		who = name
	}
	if len(serials) == 0 {
		fmt.Fprintln(s.Stdout, unlisted(who, list))
	} else {
		fmt.Fprintf(s.Stdout, "Revoked %s of %s: %s\n", cli.Plural(len(serials), "certificate"), who, strings.Join(serials, ", "))
	}
	after, err := cl.Tokens(s.Ctx)
	if err != nil {
		return err
	}
	left := map[string]bool{}
	for _, t := range after {
		left[t.Name] = true
	}
	for _, t := range before {
		if !left[t.Name] {
			fmt.Fprintf(s.Stdout, "Also revoked: token %s for role %s %s\n", t.Name, t.Spec.Role, t.Spec.Comment)
		}
	}
	if machines > 0 {
		others = append(others, cli.Plural(machines, "machine")+" (berth cert list)")
	}
	if len(others) > 0 {
		fmt.Fprintf(s.Stdout, "Issued by %s, and still valid: %s\n", who, strings.Join(others, ", "))
	}
	return nil
}

// unlisted returns the message for a revocation that matched no certificate, with a suggestion.
func unlisted(name string, list []*object.Certificate) string {
	var known []string
	meant := ""
	for _, x := range list {
		if strings.HasPrefix(x.Name, object.CertificatesOf) {
			continue
		}
		if x.Spec.Holder == name {
			return fmt.Sprintf("The certificates of %s were already revoked or have expired.", name)
		}
		serial := shortSerial(x.Name)
		if len(name) >= 4 && strings.HasPrefix(serial, name) {
			meant = fmt.Sprintf(" Did you mean %q?", serial)
		}
		known = append(known, serial, x.Spec.Holder)
	}
	if near := object.DidYouMean(name, known); meant == "" && near != "" {
		meant = " " + near
	}
	return fmt.Sprintf("No certificate of %s is listed.%s Certificates that an earlier release issued to %[1]s are refused from now on.", name, meant)
}
