package object

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// Ciphertext is a value that was encrypted with a cluster's public key, so that it can be committed. Its text is
//
//	berth-encrypted:v1:CLUSTER:NAMESPACES:OBJECTS:age.PAYLOAD:CHECKSUM
//
// White space in it is ignored. The scope and the checksum let clients report mistakes without a cluster. Anyone
// can change them, so the masters rely on the copy of the scope in the payload; see package seal.
type Ciphertext struct {
	Scope   CiphertextScope
	Payload []byte // in the format of age
}

// CiphertextScope says where a ciphertext may be used.
type CiphertextScope struct {
	Cluster    string
	Namespaces []string // names, or prefixes followed by *
	Objects    []string // secret.NAME or resource.TYPE.NAME
}

const (
	ciphertextStart   = "berth-encrypted:v"
	ciphertextVersion = "1"
	payloadStart      = ":age.YWdlLWVu" // every payload begins with "age-en"
)

var (
	ciphertextForm = regexp.MustCompile(ciphertextStart + ciphertextVersion + `:([0-9a-f]{1,64}):([a-z0-9*,-]+):([a-z0-9_.,-]+):age\.([\w-]+):[0-9a-f]{8}`)
	laterForm      = regexp.MustCompile(`^` + ciphertextStart + `[2-9]:`)
)

// HasCiphertext reports whether a text is or contains a ciphertext, even one that has lost its beginning or its
// end, or was read with filebase64. Such a text is never taken for a plain value.
func HasCiphertext(text string) bool {
	return strings.Contains(text, ciphertextStart) || strings.Contains(text, payloadStart) || isCiphertextInBase64(text)
}

// isCiphertextInBase64 reports whether a text is the base64 encoding of a file with a ciphertext, which may
// be indented, begin with a byte order mark, or be in UTF-16.
func isCiphertextInBase64(text string) bool {
	const enough = 128 // less than any ciphertext
	if len(text) < enough {
		return false
	}
	start, err := base64.StdEncoding.DecodeString(text[:enough])
	start = slices.DeleteFunc(start, func(b byte) bool { return b <= ' ' || b > '~' })
	return err == nil && strings.HasPrefix(string(start), ciphertextStart)
}

// ParseCiphertext reads the text of a ciphertext. An error completes the sentence "The value …", and does
// not quote the text, which may have plain parts.
func ParseCiphertext(text string) (Ciphertext, error) {
	text = strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || r == '\uFEFF' {
			return -1
		}
		return r
	}, text)
	damaged := errors.New("is a damaged ciphertext: characters are missing or were changed. Copy all of it again, or encrypt the value again with berth secret encrypt")
	m := ciphertextForm.FindStringSubmatch(text)
	switch {
	case laterForm.MatchString(text):
		return Ciphertext{}, errors.New("was encrypted by a newer release of Berth. Upgrade the masters and the command line")
	case isCiphertextInBase64(text):
		return Ciphertext{}, errors.New("is a ciphertext in base64. Read it with file, not filebase64, also for binary_data")
	case m == nil:
		return Ciphertext{}, damaged
	case m[0] != text:
		return Ciphertext{}, errors.New("has a ciphertext inside a longer string, where it would not be decrypted. Encrypt the whole string, or give the ciphertext a key of its own and combine the parts in the env of a container")
	}
	payload, err := base64.RawURLEncoding.DecodeString(m[4])
	c := Ciphertext{CiphertextScope{Cluster: m[1], Namespaces: strings.Split(m[2], ","), Objects: strings.Split(m[3], ",")}, payload}
	if err != nil || c.String() != text {
		return Ciphertext{}, damaged
	}
	return c, nil
}

// String returns the text of the ciphertext, on one line.
func (c Ciphertext) String() string {
	text := ciphertextStart + ciphertextVersion + ":" + c.Scope.String() + ":age." + base64.RawURLEncoding.EncodeToString(c.Payload)
	return fmt.Sprintf("%s:%08x", text, crc32.ChecksumIEEE([]byte(text)))
}

// String returns the scope as the text of a ciphertext has it.
func (s CiphertextScope) String() string {
	return s.Cluster + ":" + strings.Join(s.Namespaces, ",") + ":" + strings.Join(s.Objects, ",")
}

// Check returns an error unless the scope has namespaces and objects, and all of them are well-formed.
func (s CiphertextScope) Check() error {
	if len(s.Namespaces) == 0 || len(s.Objects) == 0 {
		return errors.New("a ciphertext needs a namespace, and a secret or an instance of a resource type")
	}
	for _, n := range s.Namespaces {
		if prefix, pattern := strings.CutSuffix(n, "*"); !IsName(n) && !(pattern && IsName(prefix+"0")) {
			return fmt.Errorf("%q is neither the name of a namespace nor a pattern such as pr-*", excerpt(n))
		}
	}
	for _, address := range s.Objects {
		if !scopeObject().MatchString(address) {
			return fmt.Errorf("%q is neither secret.NAME nor resource.TYPE.NAME, with names in lower case", excerpt(address))
		}
	}
	return nil
}

var scopeObject = onDemand(`^(secret|resource\.[a-z0-9_-]{1,63})\.[a-z0-9][a-z0-9.-]{0,252}$`)

// Allows returns an error unless the scope includes an object. The error completes the sentence "The value …".
func (s CiphertextScope) Allows(r Ref) error {
	if !slices.ContainsFunc(s.Namespaces, func(n string) bool {
		prefix, pattern := strings.CutSuffix(n, "*")
		return n == r.Namespace || pattern && strings.HasPrefix(r.Namespace, prefix)
	}) {
		return fmt.Errorf("was encrypted for the namespace %s, and is used in %s. Use the variable file of that environment, or encrypt the value again with --namespace %[2]s",
			excerpt(strings.Join(s.Namespaces, " or ")), excerpt(r.Namespace))
	}
	if !slices.Contains(s.Objects, r.Address()) {
		flag := "--secret " + r.Name
		if typ := r.Kind.Type(); typ != "" {
			flag = "--resource " + typ + "." + r.Name
		}
		return fmt.Errorf("was encrypted for %s, and is used in %s. Encrypt the value again with %s", excerpt(strings.Join(s.Objects, " or ")), excerpt(r.Address()), excerpt(flag))
	}
	return nil
}

// ReplaceCiphertexts returns the text of a sensitive value of an object with what f returns in place of each
// ciphertext. The value of a secret is one ciphertext. The variable of an instance is JSON, and must have no
// plain values beside its ciphertexts, because plans carry it as it is. An error completes the sentence "The value …".
func ReplaceCiphertexts(of Ref, text string, f func(Ciphertext) (string, error)) (string, error) {
	one := func(text string) (string, error) {
		c, err := ParseCiphertext(text)
		if err != nil {
			return "", err
		}
		return f(c)
	}
	if of.Kind.Type() == "" {
		return one(text)
	}
	var document any
	if json.Unmarshal([]byte(text), &document) != nil {
		return "", errors.New("is not JSON, as the variables of an instance are")
	}
	document, err := replaceLeaves(document, one)
	if err != nil {
		return "", err
	}
	out, err := NewValue(document)
	return string(out), err
}

// replaceLeaves replaces the ciphertexts in decoded JSON, in place.
func replaceLeaves(v any, f func(string) (string, error)) (_ any, err error) {
	switch x := v.(type) {
	case nil:
		return nil, nil
	case []any:
		for i := range x {
			if x[i], err = replaceLeaves(x[i], f); err != nil {
				return nil, err
			}
		}
		return x, nil
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(x)) {
			if x[k], err = replaceLeaves(x[k], f); err != nil {
				return nil, err
			}
		}
		return x, nil
	case string:
		if HasCiphertext(x) {
			return f(x)
		}
	}
	return nil, errors.New("has both ciphertexts and plain values. Encrypt all of its strings, or give the ciphertext a variable of its own")
}
