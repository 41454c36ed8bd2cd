package composed

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Limits of a value with several parts.
const (
	maxParts     = 1001 // 500 ciphertexts, and the text around them
	maxEscapes   = 2
	maxEncodings = 16
	maxSize      = 1 << 20
)

// Part is plain text or one ciphertext.
type Part struct {
	Text      string
	Encrypted bool
	Encodings []Encoding // in the order in which they are applied
}

// Value is a sensitive value in its parts.
type Value []Part

// Split returns the parts of a text without checking them. White space around a single ciphertext is no part,
// unless that is Verbatim.
func Split(text string) (v Value) {
	found, end := Find(text), 0
	for _, m := range found {
		p := Part{Text: m.Text, Encrypted: true}
		for strings.HasPrefix(p.Text, encodingStart) {
			name, rest, _ := strings.Cut(p.Text[len(encodingStart):], ":")
			p.Encodings, p.Text = append(p.Encodings, Encoding(name)), rest
		}
		alone := len(found) == 1 && len(strings.TrimFunc(text, IsSpace)) == m.End-m.Start
		if alone && !slices.Contains(p.Encodings, Verbatim) {
			return Value{p}
		}
		v, end = append(v, Part{Text: text[end:m.Start]}, p), m.End
	}
	return slices.DeleteFunc(append(v, Part{Text: text[end:]}), func(p Part) bool { return p.Text == "" })
}

// String returns the text of the value, with each ciphertext on one line.
func (v Value) String() string {
	var b strings.Builder
	for _, p := range v {
		for _, e := range p.Encodings {
			b.WriteString(encodingStart + string(e) + ":")
		}
		b.WriteString(p.Text)
	}
	return b.String()
}

// Whole reports whether the value is one ciphertext that needs no escaping.
func (v Value) Whole() bool {
	return len(v) == 1 && v[0].Encrypted && !slices.ContainsFunc(v[0].Encodings, Encoding.escapes)
}

var errTooLarge = fmt.Errorf("may be larger than %s once its ciphertexts are filled in. Give the large parts keys of their own", object.Bytes(maxSize).Human())

// Parse returns the parts of a text that is meant for a key of a secret. The result never depends on the plain
// values. An error completes the sentence "The value …", and does not quote the text.
func Parse(of *object.Secret, key, text string) (Value, error) {
	if len(text) > 4*maxSize {
		return nil, errTooLarge
	}
	v := Split(text)
	if len(v) > maxParts {
		return nil, fmt.Errorf("has more than %d ciphertexts. Divide it among several keys", maxParts/2)
	}
	size := 0
	for _, p := range v {
		n, err := p.largestSize(len(v) == 1)
		if err != nil {
			return nil, err
		}
		size += n
	}
	_, binary := of.Spec.BinaryData[key]
	switch {
	case v.Whole():
	case binary:
		return nil, errors.New("has a ciphertext inside a longer string, which binary_data does not allow. Put it into data")
	case isOfCertificate(of, key):
		return nil, errors.New("has a ciphertext inside a longer string, which a TLS certificate and its key do not allow. Encrypt the whole file")
	case size > maxSize:
		return nil, errTooLarge
	}
	return v, nil
}

// isOfCertificate reports whether an ingress could use a key. Its status would show what the masters find in the value.
func isOfCertificate(s *object.Secret, key string) bool {
	_, hasCertificate := s.Spec.Value(object.TLSCertificate)
	_, hasKey := s.Spec.Value(object.TLSKey)
	return hasCertificate && hasKey && (key == object.TLSCertificate || key == object.TLSKey)
}

// largestSize checks a part, and returns how many bytes it has at most when it is filled in.
func (p Part) largestSize(alone bool) (int, error) {
	if !alone && !object.HasCiphertext(p.Text) {
		return len(p.Text), nil
	}
	c, err := object.ParseCiphertext(p.Text) // it also explains text that has the remains of a ciphertext
	if err != nil {
		return 0, err
	}
	size, escapes := len(c.Payload), 0
	for i, e := range p.Encodings {
		if !e.supported() {
			return 0, fmt.Errorf("has a ciphertext that was passed to %.20s, which the masters cannot apply to the plain value. Insert it afterwards with a template, or escape it with urlencode, jsonencode or yamlencode", e)
		}
		if i == maxEncodings {
			return 0, errors.New("has a ciphertext that is trimmed too often. Encrypt the trimmed value")
		}
		if e.escapes() {
			escapes++
		}
		if escapes > maxEscapes {
			return 0, fmt.Errorf("has a ciphertext that is encoded more than %d times. Encrypt the encoded value", maxEscapes)
		}
		size *= encoders[e].growth
	}
	return size, nil
}

// Fill returns the text of a parsed value with what open returns in place of each ciphertext, encoded.
func (v Value) Fill(open func(object.Ciphertext) (string, error)) (string, error) {
	var b strings.Builder
	for _, p := range v {
		if p.Encrypted {
			c, err := object.ParseCiphertext(p.Text)
			if err == nil {
				p.Text, err = open(c)
			}
			if err != nil {
				return "", err
			}
		}
		for _, e := range p.Encodings {
			p.Text = encoders[e].encode(p.Text)
		}
		b.WriteString(p.Text)
	}
	return b.String(), nil
}
