package config

import (
	"crypto/rand"
	"fmt"
	"maps"
	"math/big"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// SecretGeneration asks for random values of sensitive variables.
type SecretGeneration struct {
	Names      []string
	Vars       VariableFlags // the last file receives the values; default: secrets.auto.hclvars
	All        AllFlag
	Namespaces []string        // in which the values are valid, besides those of the configuration
	Key        *seal.PublicKey // nil: the key of the current cluster
	Rotate     bool            // the cluster may have a value already
}

// GeneratedSecret is a variable that has received a value.
type GeneratedSecret struct {
	Name, File string
	Scope      object.CiphertextScope
}

// GenerateSecrets adds the ciphertext of a random value to a variable file for each of the variables that has no value,
// and returns those. After an error, the file is unchanged. It prints only the mistakes of the configuration.
func GenerateSecrets(s *cli.Session, g SecretGeneration) ([]GeneratedSecret, error) {
	file, err := openValueFile(s, g)
	if err != nil {
		return nil, err
	}
	t, err := newTracer(s, g.All, file.flags(g.Vars))
	if err != nil {
		return nil, err
	}
	names, err := t.withoutValue(g.Names)
	if err != nil || len(names) == 0 {
		return nil, err
	}
	key, err := g.publicKey(t.masters)
	if err != nil {
		return nil, err
	}
	var generated []GeneratedSecret
	for _, name := range names {
		reached, err := t.trace(name)
		if err != nil {
			return nil, err
		}
		if err := checkNoPassphrase(name, reached); err != nil {
			return nil, err
		}
		if g.Key == nil && !g.Rotate {
			if err := checkUnused(t.masters, name, reached); err != nil {
				return nil, err
			}
		}
		scope := scopeOf(reached, g.Namespaces)
		ciphertext, err := key.Encrypt([]byte(randomValue()), scope.Namespaces, scope.Objects)
		if err != nil {
			return nil, err
		}
		if err := t.assign(name, ciphertext); err != nil {
			return nil, err
		}
		if err := file.add(name, ciphertext); err != nil {
			return nil, err
		}
		generated = append(generated, GeneratedSecret{Name: name, File: file.path, Scope: scope})
	}
	return generated, file.save()
}

// publicKey returns the key to encrypt with. It refuses that of another cluster than the configuration is bound to.
func (g SecretGeneration) publicKey(m *masters) (seal.PublicKey, error) {
	if g.Key != nil {
		if m.bound != "" && m.bound != g.Key.Cluster() {
			return seal.PublicKey{}, fmt.Errorf("the key belongs to the cluster %s, but the configuration is bound to %s", g.Key.Cluster(), m.bound)
		}
		return *g.Key, nil
	}
	cl, err := m.connect()
	if err != nil {
		return seal.PublicKey{}, err
	}
	text, err := cl.PublicKey(m.Ctx)
	if err != nil {
		return seal.PublicKey{}, err
	}
	return seal.ParsePublicKey(text)
}

// checkNoPassphrase refuses a variable that may protect a backup, which must be readable without the cluster. The key
// decides, because the backup can be declared later or in another stack.
func checkNoPassphrase(name string, reached []secretValue) error {
	for _, x := range reached {
		if x.key == object.BackupPassphrase {
			e := object.Errorf(object.CodeInvalid, x.of, "has var.%s as its %s. Only this cluster could read a generated value, so a backup that uses it would be lost with the cluster", name, x.key)
			e.Hint = "Create the passphrase in a password manager, and encrypt it with berth secret encrypt."
			return e
		}
	}
	return nil
}

// checkUnused refuses a variable that reaches a value which the cluster has already. That came from a source that this
// command cannot see, such as the environment of a CI job, and the next apply would replace it.
func checkUnused(m *masters, name string, reached []secretValue) error {
	for _, x := range reached {
		o, err := m.read(x.of)
		if object.IsCode(err, object.CodeNotFound) || object.IsCode(err, object.CodeForbidden) {
			continue
		}
		if err != nil {
			return err
		}
		stored, ok := o.(object.Confidential)
		if !ok {
			continue
		}
		if _, exists := maps.Collect(stored.SensitiveValues())[x.key]; exists {
			e := object.Errorf(object.CodeExists, x.of, "already has a value for %q, which a new value of var.%s would replace", x.key, name)
			e.Hint = "The variable may be set in another variable file, or in CI. For another environment, pass its variables. To change the value on purpose, pass --rotate."
			return e
		}
	}
	return nil
}

// scopeOf returns the narrowest scope that includes some values and namespaces.
func scopeOf(reached []secretValue, namespaces []string) object.CiphertextScope {
	namespaces = slices.Clone(namespaces)
	var objects []string
	for _, x := range reached {
		namespaces = append(namespaces, x.of.Namespace)
		objects = append(objects, x.of.Address())
	}
	slices.Sort(namespaces)
	slices.Sort(objects)
	return object.CiphertextScope{Namespaces: slices.Compact(namespaces), Objects: slices.Compact(objects)}
}

// randomValue returns 32 letters and digits, which need no escaping in a URL, a shell or a configuration file.
func randomValue() string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	value := make([]byte, 32)
	for i := range value {
		n, _ := rand.Int(rand.Reader, big.NewInt(int64(len(alphabet)))) // the system's source never fails
		value[i] = alphabet[n.Int64()]
	}
	return string(value)
}
