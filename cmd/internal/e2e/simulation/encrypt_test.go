package simulation

import (
	"fmt"
	"regexp"

	"github.com/berthdev/berth/cluster/object"
)

// toEncrypt returns a placeholder for the ciphertext of a value. Ciphertexts are random, and the log of a run
// has to be the same each time, so they replace their placeholders only on the disk. Some values are composed
// of text and a ciphertext, so a secret changes its form from version to version.
func toEncrypt(value string, secret object.Ref) string {
	encrypted := func(part string) string { return fmt.Sprintf("encrypt(%s,%s,%s)", part, secret.Namespace, secret.Name) }
	switch {
	case value == brokenVersion: // pods fail only if the masters join the parts correctly
		return value[:1] + encrypted(value[1:2]) + encrypted(value[2:])
	case value[len(value)-1]%2 == 1:
		return value + encrypted("")
	}
	return encrypted(value)
}

var placeholder = regexp.MustCompile(`encrypt\((\w*),([\w-]+),([\w-]+)\)`)

// encrypt replaces the placeholders in a file as berth secret encrypt does.
func (m *masters) encrypt(text string) (string, error) {
	var err error
	text = placeholder.ReplaceAllStringFunc(text, func(found string) (ciphertext string) {
		if x := placeholder.FindStringSubmatch(found); err == nil {
			ciphertext, err = m.keys.PublicKey().Encrypt([]byte(x[1]), []string{x[2]}, []string{"secret." + x[3]})
			m.world.counts["encrypted value"]++
		}
		return ciphertext
	})
	return text, err
}
