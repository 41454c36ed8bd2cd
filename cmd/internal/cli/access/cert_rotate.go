package access

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// CertRotateCACmd is `berth cert rotate-ca`.
type CertRotateCACmd struct {
	RotationFlags
	Force   bool            `help:"Retire the old CA without waiting for offline nodes, nodes of an older release, and users. They lose their access."`
	Timeout object.Duration `default:"2m" placeholder:"DURATION" help:"How long to wait for nodes and users to get new certificates."`
}

// Help returns the details for --help.
func (CertRotateCACmd) Help() string {
	return "All masters must be running. Nodes, pods and users get new certificates while the cluster keeps working, and then the old CA is retired. " +
		"If the command is interrupted or times out, both CAs stay valid; run it again to continue."
}

// Run shows what depends on the old CA, asks for approval, and takes the rotation as far as possible.
func (c *CertRotateCACmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	r, err := cl.Rotation(s.Ctx, object.RotateCA)
	if err != nil {
		return err
	}
	w := c.text(s)
	c.preview(w, r)
	if err := requireAllMasters(r); err != nil {
		return err
	}
	if !c.DryRun {
		if !c.AutoApprove {
			if err := s.ConfirmOn(w, "Rotate the CA?", "Certificates of the old CA stop working at the end. This cannot be undone."); err != nil {
				return err
			}
		}
		if r, err = c.rotate(s, cl, r.Target); err != nil {
			return err
		}
		fmt.Fprintf(w, "\nThe CA is rotated, and the old key is deleted on all masters. The new CA expires on %s, and its pin is\n\n  %s\n\n"+
			"Publish the new pin, and back up the cluster: earlier backups have the old CA.\n", r.CA.Expires.Format(time.DateOnly), r.CA.Pin)
	}
	if c.JSON {
		return s.JSON(r)
	}
	return nil
}

func (c *CertRotateCACmd) preview(w io.Writer, r object.Rotation) {
	if r.Target == r.Stage.Generation {
		fmt.Fprintln(w, "The rotation of the CA was interrupted in its last step. Some masters still have to delete the old key.")
		return
	}
	if r.Unfinished {
		fmt.Fprintf(w, "A rotation of the CA is in progress, in the phase %s, and will be continued.\n", r.Stage.Phase)
	} else {
		fmt.Fprintln(w, "The CA will be replaced. Masters, nodes and pods get new certificates without a restart, and then the old CA is retired.")
	}
	if len(r.Holders) > 0 {
		if c.Force {
			fmt.Fprint(w, "\nWith --force, these lose their access unless they get a new certificate in time:\n\n")
		} else {
			fmt.Fprint(w, "\nThe old CA is not retired until these have new certificates. With --force, they would lose their access:\n\n")
		}
		listHolders(w, r.Holders)
	}
	fmt.Fprintf(w, "\nThe pin changes. Tokens and CI settings with the old pin\n\n  %s\n\n"+
		"keep working until the next rotation, but they still trust the old key, so replace them afterwards.\n"+
		"Older releases of berth need a new login or token, and programs such as curl need the new ca.crt.\n", r.CA.Pin)
	if r.CA.FormerPin != "" {
		fmt.Fprintf(w, "\nThe pin from before the rotation of %s stops working:\n\n  %s\n", day(r.CA.Rotated), r.CA.FormerPin)
	}
	if len(r.Tokens) > 0 {
		fmt.Fprintf(w, "\nThese tokens have that pin, and stop working with it: %s\n", strings.Join(r.Tokens, ", "))
	}
}

func listHolders(w io.Writer, holders []object.RotationHolder) {
	for _, h := range holders {
		fmt.Fprintf(w, "  %s %s %s\n", h.Role, h.Name, h.Why)
	}
}

// holdersEvery is how often the command asks whether the holders of old certificates have new ones.
const holdersEvery = 250 * time.Millisecond

// rotate continues the rotation whenever nothing blocks it, until it is finished or the timeout is over.
func (c *CertRotateCACmd) rotate(s *cli.Session, cl *client.Client, target int) (r object.Rotation, err error) {
	w, deadline := c.text(s), time.Now().Add(c.Timeout.D())
	blocked := func() bool {
		return r.Stage.Phase == object.RotationSwitch && slices.ContainsFunc(r.Holders, func(h object.RotationHolder) bool { return h.Renewing || !c.Force })
	}
	for announced := false; ; {
		if !blocked() {
			if r, err = cl.Rotate(s.Ctx, object.RotateCA, object.RotationRequest{Target: target, Force: c.Force}); err != nil {
				return r, err
			}
			if r.Stage.Generation >= target {
				cl.Close() // on a new connection this client learns that the old CA is retired
				_, err = cl.CA(s.Ctx)
				return r, err
			}
		}
		if !announced {
			fmt.Fprintln(w, "\nAll masters have the new CA. Waiting for nodes, pods and users to get new certificates…")
			announced = true
		}
		select {
		case <-s.Ctx.Done():
			return r, s.Ctx.Err()
		case <-time.After(holdersEvery):
		}
		cl.Close() // on a new connection this client learns of the new CA, and renews its certificate
		if r, err = cl.Rotation(s.Ctx, object.RotateCA); err != nil {
			return r, err
		}
		if blocked() && time.Now().After(deadline) {
			fmt.Fprint(w, "\nThese still depend on the old CA:\n\n")
			listHolders(w, r.Holders)
			return r, &object.Error{Code: object.CodeTimeout, Message: "the old CA is not retired yet; both CAs are valid, and the cluster keeps working",
				Hint: "Run the command again later. To give up on offline nodes and users, remove or revoke them, or add --force."}
		}
	}
}

// noteCA prints when the CA expires. It prints nothing if the masters are of an older release.
func noteCA(s *cli.Session, cl *client.Client) {
	ca, err := cl.CA(s.Ctx)
	if err != nil {
		return
	}
	fmt.Fprintf(s.Stderr, "\nThe CA expires on %s.\n", ca.Expires.Format(time.DateOnly))
	if ca.Rotating {
		fmt.Fprintln(s.Stderr, "Its rotation is not finished. An administrator can continue it with: berth cert rotate-ca")
	}
}
