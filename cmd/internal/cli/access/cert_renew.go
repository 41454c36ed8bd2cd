package access

import (
	"context"
	"fmt"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// CertRenewCmd is `berth cert renew`.
type CertRenewCmd struct {
	cli.NamespaceFlags
	Ingress string          `arg:"" complete:"object" help:"Ingress whose certificate to renew, as NAME or ingress/NAME."`
	Timeout object.Duration `default:"5m" placeholder:"DURATION" help:"Maximum time to wait for the new certificate."`
}

// Run requests a new certificate, and waits until it exists or an order has failed.
func (c *CertRenewCmd) Run(s *cli.Session) error {
	ref, err := lookup.ParseRef(s, c.Ingress, c.NamespaceFlags, object.KindIngress)
	if err != nil {
		return err
	}
	if ref.Kind != object.KindIngress {
		return &object.Error{Code: object.CodeInvalid, Ref: ref, Message: "is not an ingress", Hint: "List them with: berth get ingresses"}
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	old, err := cl.RenewIngressCertificate(s.Ctx, ref.Namespace, ref.Name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.Ctx, c.Timeout.D())
	defer cancel()
	var status object.IngressCertificate
	_, err = cl.WaitFor(ctx, ref, func(o object.Object) (bool, error) {
		in, ok := o.(*object.Ingress)
		if !ok {
			return false, object.Errorf(object.CodeNotFound, ref, "was deleted during the renewal")
		}
		status = in.Status.Certificate
		renewed := !status.Renewing && status.Serial != "" && status.Serial != old.Serial
		return renewed || status.Failure != "", nil
	})
	hint := "The host is served as before, and the nodes keep trying. See: berth describe " + ref.String()
	switch {
	case err != nil && ctx.Err() != nil && s.Ctx.Err() == nil:
		return &object.Error{Code: object.CodeTimeout, Ref: ref, Message: fmt.Sprintf("has no new certificate after %s", c.Timeout), Hint: hint}
	case err != nil:
		return err
	case status.Failure != "":
		s.PrintError(&object.Error{Code: object.CodeConflict, Ref: ref, Message: "the renewal failed: " + status.Failure, Hint: hint})
		return cli.ExitCode(cli.ExitFailed)
	}
	fmt.Fprintf(s.Stdout, "%s has a new certificate and key: serial %s, valid until %s.\n", ref, status.Serial, day(status.Expires))
	return nil
}
