package access

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// SecretCmd groups the commands for encrypted values that can be committed.
type SecretCmd struct {
	Set       SecretSetCmd       `cmd:"" help:"Encrypt the value of a sensitive variable into a variable file."`
	Generate  SecretGenerateCmd  `cmd:"" help:"Add an encrypted random value for a sensitive variable to a variable file."`
	Encrypt   SecretEncryptCmd   `cmd:"" help:"Encrypt a value so that it can be committed to git."`
	Reencrypt SecretReencryptCmd `cmd:"" help:"Encrypt committed values again for the cluster's new public key."`
	PublicKey SecretPublicKeyCmd `cmd:"" help:"Print the cluster's public key, for encrypting without a login."`
}

// SecretPublicKeyCmd is `berth secret public-key`.
type SecretPublicKeyCmd struct{ cli.JSONFlag }

// Help returns the details for --help.
func (SecretPublicKeyCmd) Help() string {
	return "The key is not secret, and changes only with berth keyring rotate --public-key. Commit it, and pass the file to berth secret encrypt --key."
}

// publicKey is the JSON output of public-key.
type publicKey struct {
	Cluster string `json:"cluster"`
	Key     string `json:"public_key"`
}

// Run prints the key.
func (c *SecretPublicKeyCmd) Run(s *cli.Session) error {
	key, err := clusterKey(s)
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(publicKey{key.Cluster(), key.String()})
	}
	fmt.Fprintln(s.Stdout, key)
	return nil
}

// SecretEncryptCmd is `berth secret encrypt`.
type SecretEncryptCmd struct {
	Key       string   `placeholder:"FILE" help:"The cluster's public key. Without it, the key is requested from the current cluster."`
	Namespace []string `short:"n" required:"" placeholder:"NAME" help:"A namespace in which the value may be used, or a pattern such as 'pr-*'. Can be repeated."`
	Secret    []string `placeholder:"NAME" help:"A secret that may have the value. Can be repeated."`
	Resource  []string `placeholder:"TYPE.NAME" help:"An instance of a resource type that may have the value in a sensitive variable. Can be repeated."`
	SecretValueFlags
}

// SecretValueFlags say how a value is read.
type SecretValueFlags struct {
	File string `placeholder:"FILE" help:"Read the value from this file instead of standard input."`
	Raw  bool   `help:"Encrypt the bytes exactly as they are, with any final newline or byte order mark."`
}

// Help returns the details for --help.
func (SecretEncryptCmd) Help() string {
	return "The value is read from standard input, from --file, or at a hidden prompt if standard input is a terminal. " +
		"If it is a single line of text, its final newline is removed, unless you pass --raw. Other values are encrypted as they are.\n\n" +
		"Use the output in place of the plain value, for example in a variable file. Only the masters can decrypt it, and only for the named namespaces and objects."
}

// Run prints the ciphertext of a value.
func (c *SecretEncryptCmd) Run(s *cli.Session) error {
	objects, err := c.objects()
	if err != nil {
		return err
	}
	key, err := c.key(s)
	if err != nil {
		return err
	}
	value, note, err := c.value(s)
	if err != nil {
		return err
	}
	text, err := key.Encrypt(value, c.Namespace, objects)
	if err != nil {
		return object.Errorf(object.CodeInvalid, object.Ref{}, "%w", err)
	}
	fmt.Fprint(s.Stderr, note)
	fmt.Fprintln(s.Stdout, text)
	return nil
}

// objects returns the addresses that --secret and --resource name. It checks the flags before a person types a value.
func (c *SecretEncryptCmd) objects() ([]string, error) {
	var out []string
	for _, name := range c.Secret {
		out = append(out, string(object.KindSecret)+"."+strings.TrimPrefix(name, "secret."))
	}
	for _, name := range c.Resource {
		out = append(out, string(object.KindResource)+"."+strings.TrimPrefix(name, "resource."))
	}
	if err := (object.CiphertextScope{Namespaces: c.Namespace, Objects: out}).Check(); err != nil {
		return nil, &object.Error{Code: object.CodeInvalid, Message: err.Error(), Hint: "For example: --namespace production --secret db, or --namespace 'pr-*' --resource postgres.main."}
	}
	return out, nil
}

// maxKeyFile is far more than a public key with comments takes.
const maxKeyFile = 64 << 10

func (c *SecretEncryptCmd) key(s *cli.Session) (seal.PublicKey, error) {
	if c.Key == "" {
		return clusterKey(s)
	}
	return readPublicKey(c.Key)
}

// readPublicKey reads the file of --key.
func readPublicKey(file string) (seal.PublicKey, error) {
	var key seal.PublicKey
	text, err := readAtMost(file, maxKeyFile)
	if err == nil {
		text, err = textfile.Plain(text)
	}
	if err == nil {
		key, err = seal.ParsePublicKey(string(text))
	}
	if err != nil {
		return key, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--key %s: %v", file, err), Hint: "Create the file with: berth secret public-key > FILE"}
	}
	return key, nil
}

// clusterKey asks the masters for their public key.
func clusterKey(s *cli.Session) (seal.PublicKey, error) {
	cl, err := s.Connect()
	if err != nil {
		return seal.PublicKey{}, err
	}
	text, err := cl.PublicKey(s.Ctx)
	if err != nil {
		return seal.PublicKey{}, err
	}
	return seal.ParsePublicKey(text)
}

// readLimit leaves room for a final CRLF, and for one byte that shows a value to be too large.
const readLimit = seal.MaxValue + 3

// value returns the value to encrypt, and a note on how it was read.
func (c SecretValueFlags) value(s *cli.Session) (value []byte, note string, err error) {
	value, err = c.read(s)
	if err != nil {
		return nil, "", err
	}
	if !c.Raw {
		if value, note, err = withoutFinalNewline(value); err != nil {
			return nil, "", err
		}
		if utf8.Valid(value) && !bytes.ContainsRune(value, '\n') && len(bytes.TrimSpace(value)) < len(value) {
			note += "The value begins or ends with white space, which was kept.\n"
		}
	}
	if len(value) == 0 {
		return nil, "", &object.Error{Code: object.CodeInvalid, Message: "the value is empty", Hint: `Check the command or file that it comes from. An empty value needs no encryption: write "".`}
	}
	return value, note, nil
}

// read returns the value as it was given.
func (c SecretValueFlags) read(s *cli.Session) ([]byte, error) {
	if c.File != "" && c.File != "-" {
		return cli.Await(s.Ctx, func() ([]byte, error) { return readAtMost(c.File, readLimit) })
	}
	terminal, ok := cli.TerminalFile(s.Stdin)
	if !ok {
		return cli.Await(s.Ctx, func() ([]byte, error) { return io.ReadAll(io.LimitReader(s.Stdin, readLimit)) })
	}
	var typed [2]string
	for i, prompt := range []string{"Value (one line, not shown): ", "Repeat the value: "} {
		fmt.Fprint(s.Stderr, prompt)
		var err error
		if typed[i], err = s.ReadHidden(terminal); err != nil {
			return nil, err
		}
	}
	if typed[0] != typed[1] {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "the two values differ", Hint: "Try again. Pass a value of several lines with --file."}
	}
	return []byte(typed[0]), nil
}

// readAtMost returns the beginning of a file.
func readAtMost(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}

// withoutFinalNewline removes the newline that echo and editors add to a single line of text, and returns a
// note on what it did. It refuses a byte order mark, which would silently become a part of a password.
func withoutFinalNewline(value []byte) (_ []byte, note string, _ error) {
	for _, mark := range []string{"\xEF\xBB\xBF", "\xFF\xFE", "\xFE\xFF"} {
		if bytes.HasPrefix(value, []byte(mark)) {
			return nil, "", &object.Error{Code: object.CodeInvalid, Message: "the value begins with a byte order mark, which would become a part of it",
				Hint: "Save it as UTF-8 without a byte order mark, or pass --raw to encrypt exactly these bytes."}
		}
	}
	line, ends := strings.CutSuffix(string(value), "\n")
	switch {
	case !ends || !utf8.ValidString(line) || strings.Contains(line, "\x00"):
		return value, "", nil
	case strings.Contains(line, "\n"):
		return value, "The value has several lines, so its final newline was kept.\n", nil
	}
	return []byte(strings.TrimSuffix(line, "\r")), "The final newline was removed from the value. Pass --raw to keep it.\n", nil
}
