package access

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// KeyringCmd groups the commands for the keys that encrypt secrets.
type KeyringCmd struct {
	Rotate KeyringRotateCmd `cmd:"" help:"Encrypt all secrets with a new key, and retire the old keys."`
}

// KeyringRotateCmd is `berth keyring rotate`.
type KeyringRotateCmd struct {
	RotationFlags
	KeepOldKeys bool `help:"Retire no key, so that earlier snapshots and committed ciphertexts stay usable. This needs no approval."`
	PublicKey   bool `help:"Also replace the public key for secrets in git. Committed ciphertexts have to be encrypted again."`
}

// Help returns the details for --help.
func (KeyringRotateCmd) Help() string {
	return "All masters must be running. No pod restarts, and saved plans stay valid. If the command is interrupted, run it again to continue. " +
		"Without a terminal and without --auto-approve, it keeps the old keys."
}

// rotatedKey is the JSON output of rotate.
type rotatedKey struct {
	Primary string `json:"primary"`
	*object.Rotation
}

// Run shows what depends on the old keys, asks for approval, and rotates the keyring.
func (c *KeyringRotateCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	r, err := cl.Rotation(s.Ctx, object.RotateKeyring)
	if object.IsCode(err, object.CodeInvalid) && !c.AutoApprove && !c.DryRun && !c.PublicKey {
		return c.addKey(s, cl)
	}
	if err != nil {
		return err
	}
	req := object.RotationRequest{Target: r.Target, PublicKey: c.PublicKey,
		KeepOldKeys: c.KeepOldKeys || !c.AutoApprove && !c.DryRun && !c.PublicKey && !s.Interactive()}
	w := c.text(s)
	previewKeyring(s, w, r, req)
	if err := requireAllMasters(r); err != nil {
		return err
	}
	if !c.DryRun {
		if !c.AutoApprove && !req.KeepOldKeys {
			if err := s.ConfirmOn(w, "Rotate the encryption key and retire the old keys?", "What only the old keys can decrypt is lost. This cannot be undone."); err != nil {
				return err
			}
		}
		if r, err = cl.Rotate(s.Ctx, object.RotateKeyring, req); err != nil {
			return err
		}
		reportKeyring(w, r, req)
	}
	if c.JSON {
		return s.JSON(rotatedKey{r.Keyring.Primary, &r})
	}
	return nil
}

// addKey is the rotation that masters of an older format have.
func (c *KeyringRotateCmd) addKey(s *cli.Session, cl *client.Client) error {
	id, err := cl.RotateKeys(s.Ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(rotatedKey{Primary: id})
	}
	fmt.Fprintf(s.Stdout, "Secrets are encrypted with the key %s from now on. Existing values remain readable.\n"+
		"To re-encrypt them and retire the old keys, upgrade all masters first.\n"+
		"Back up keys/keyring.json of a master again: later snapshots need the new key.\n", id)
	return nil
}

func previewKeyring(s *cli.Session, w io.Writer, r object.Rotation, req object.RotationRequest) {
	if r.Target == r.Stage.Generation {
		fmt.Fprintln(w, "The rotation of the keyring was interrupted in its last step, which some masters still have to take.")
		return
	}
	if r.Unfinished {
		fmt.Fprintf(w, "A rotation of the keyring is in progress, in the phase %s, and will be continued.\n", r.Stage.Phase)
	}
	fmt.Fprintf(w, "The masters will encrypt %s with a new key. No pod restarts.\n", cli.Plural(r.Values, "stored value"))
	if !req.KeepOldKeys {
		old := slices.DeleteFunc(slices.Clone(r.Keyring.Keys), func(id string) bool { return id == r.Keyring.Next })
		fmt.Fprintf(w, "\nThese keys will be retired: %s\n"+
			"berth snapshot restore then refuses earlier snapshots with secrets, including the masters' own in snapshots/. They need\n"+
			"berth cluster recover and an earlier copy of keys/keyring.json. Backups in a store have their own keys, and are not affected.\n", strings.Join(old, ", "))
	}
	replaces := req.PublicKey || r.Keyring.ReplacesPublicKey
	switch {
	case replaces && req.KeepOldKeys:
		fmt.Fprintln(w, "\nThe public key will be replaced. Ciphertexts of the old one stay valid until a later rotation retires it.")
	case replaces:
		fmt.Fprintln(w, "\nThe public key will be replaced and retired. Plans, also saved ones, fail until their ciphertexts are encrypted again.\n"+
			"That then needs the plain values. With --keep-old-keys, berth secret reencrypt can do it without them.")
	case len(r.Keyring.OldPublicKeys) > 0 && !req.KeepOldKeys:
		fmt.Fprintf(w, "\nThese replaced public keys will be retired. Plans, also saved ones, fail if they still have their ciphertexts:\n\n  %s\n", strings.Join(r.Keyring.OldPublicKeys, "\n  "))
		fmt.Fprintln(w, "\nThat includes plans of earlier commits. Run berth secret reencrypt first, in every branch that you still need.")
	default:
		fmt.Fprintln(w, "\nThe public key does not change, so saved plans and the ciphertexts in your repositories stay valid.")
		return
	}
	if found := findCiphertexts(s.Flags.Chdir, r.Keyring.PublicKey); len(found) > 0 {
		fmt.Fprintf(w, "\nThese files in the current directory have ciphertexts for this cluster:\n\n  %s\n", strings.Join(found, "\n  "))
	}
	if len(r.Secrets) > 0 {
		fmt.Fprint(w, "\nThe masters do not know which values are committed. Check the repositories of these secrets:\n\n")
	}
	for _, stack := range slices.Sorted(maps.Keys(r.Secrets)) {
		for _, ref := range r.Secrets[stack] {
			fmt.Fprintf(w, "  %s in namespace %s, of stack %s\n", ref.Address(), ref.Namespace, stack)
		}
	}
}

func reportKeyring(w io.Writer, r object.Rotation, req object.RotationRequest) {
	fmt.Fprintf(w, "\nSecrets are encrypted with the key %s from now on, and all stored values were encrypted again.\n", r.Keyring.Primary)
	if len(r.Keyring.Keys) > 1 {
		fmt.Fprintln(w, "The old keys were kept. To retire them, run: berth keyring rotate --auto-approve")
	} else {
		fmt.Fprintln(w, "The old keys are deleted on all masters. Take a new snapshot or backup now.")
	}
	if req.PublicKey {
		fmt.Fprintf(w, "Encrypt your committed values again with the new public key:\n\n  %s\n\n", r.Keyring.PublicKey)
		if req.KeepOldKeys {
			fmt.Fprintln(w, "To do so, run this in each repository before you retire the old keys: berth secret reencrypt")
		}
	}
	fmt.Fprintln(w, "Back up keys/keyring.json of a master again: later snapshots need the new key.")
}
