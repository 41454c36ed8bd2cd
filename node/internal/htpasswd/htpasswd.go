// Package htpasswd verifies passwords against plain text and the hashes that Apache's htpasswd writes.
// It knows nothing of HTTP, and its caller limits and caches the slow comparisons.
package htpasswd

import (
	"crypto/sha1"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"regexp"
	"strings"

	"github.com/GehirnInc/crypt"
	"github.com/GehirnInc/crypt/apr1_crypt"
	"github.com/GehirnInc/crypt/md5_crypt"
	"github.com/GehirnInc/crypt/sha256_crypt"
	"github.com/GehirnInc/crypt/sha512_crypt"
	"golang.org/x/crypto/bcrypt"
)

// longestPassword is the limit of htpasswd. The time of SHA-crypt grows with the square of the length.
const longestPassword = 256

// hashForm also matches the hashes of other programs, which must not pass for plain passwords.
var hashForm = regexp.MustCompile(`^(?:(\$(?:apr1|1|2[abxy]?|5|6|7|g?y|argon2\w*)\$)\S*\$|(\{S?SHA\}))\S{20,}$`)

var verifiers = map[string]func(stored, password string) bool{
	"":       equal,
	"$2a$":   verifyBcrypt,
	"$2b$":   verifyBcrypt,
	"$2y$":   verifyBcrypt,
	"$apr1$": verifierOf(apr1_crypt.New),
	"$1$":    verifierOf(md5_crypt.New),
	"$5$":    verifierOf(sha256_crypt.New),
	"$6$":    verifierOf(sha512_crypt.New),
	"{SHA}":  verifySHA1,
}

// Entry is the stored password of a user.
type Entry struct {
	Scheme string // the prefix of a hash, or "" for plain text
	text   string
}

// Parse reads a password, a hash, or the whole line that htpasswd prints for the user. It ignores final line breaks.
func Parse(user, value string) Entry {
	value = strings.TrimRight(value, "\r\n")
	hash := strings.TrimPrefix(strings.Trim(value, "\uFEFF \t"), user+":")
	if found := hashForm.FindStringSubmatch(hash); found != nil {
		return Entry{Scheme: found[1] + found[2], text: hash}
	}
	return Entry{text: value}
}

// Supported reports whether the scheme is known. Otherwise, no password matches.
func (e Entry) Supported() bool { return verifiers[e.Scheme] != nil }

// Matches verifies a password, which is slow by design for most hashes.
func (e Entry) Matches(password string) bool {
	return e.Supported() && verifiers[e.Scheme](e.text, password)
}

func equal(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return subtle.ConstantTimeCompare(x[:], y[:]) == 1
}

func verifyBcrypt(stored, password string) bool {
	return bcrypt.CompareHashAndPassword([]byte(stored), []byte(password)) == nil
}

func verifySHA1(stored, password string) bool {
	sum := sha1.Sum([]byte(password))
	return equal(stored, "{SHA}"+base64.StdEncoding.EncodeToString(sum[:]))
}

func verifierOf(algorithm func() crypt.Crypter) func(stored, password string) bool {
	return func(stored, password string) bool {
		if len(password) > longestPassword {
			return false
		}
		hash, err := algorithm().Generate([]byte(password), []byte(stored[:strings.LastIndex(stored, "$")]))
		return err == nil && equal(stored, hash)
	}
}
