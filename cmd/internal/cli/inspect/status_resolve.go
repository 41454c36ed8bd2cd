package inspect

import (
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// resolve ends the problem of the site that --resolve names.
func (c *StatusCmd) resolve(s *cli.Session, cl *client.Client) error {
	ref, err := lookup.ParseRef(s, c.Resolve, cli.NamespaceFlags{Namespace: c.Namespace}, object.KindIngress)
	if err != nil {
		return err
	}
	if ref.Kind != object.KindIngress {
		return &object.Error{Code: object.CodeInvalid, Ref: ref, Message: "is not an ingress", Hint: "Only the errors of a site can be resolved by hand. Other problems end with their cause."}
	}
	resolved, err := cl.ResolveIngressErrors(s.Ctx, ref.Namespace, ref.Name)
	if err != nil {
		return err
	}
	if resolved.Since.IsZero() {
		fmt.Fprintf(s.Stderr, "%s has no errors to resolve.\n\n", ref)
	} else {
		fmt.Fprintf(s.Stderr, "The problem of %s is resolved. It returns if requests keep failing.\n\n", ref)
	}
	return nil
}
