package seal

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base32"
	"strings"

	"filippo.io/age"
)

// identityOf derives a private key from a seed. The seed of a cluster's first key pair is its root key.
func identityOf(seed []byte) (*age.X25519Identity, error) {
	key, err := hkdf.Key(sha256.New, seed, nil, "berth age identity", 32)
	if err != nil {
		return nil, err
	}
	return age.ParseX25519Identity(strings.ToUpper(bech32("age-secret-key-", key)))
}

// bech32 returns the text encoding of BIP 173, which is the only form in which age accepts a key. Its
// parser verifies the checksum.
func bech32(prefix string, data []byte) string {
	const alphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
	text := base32.NewEncoding(alphabet).WithPadding(base32.NoPadding).EncodeToString(data)
	sum := uint32(1)
	add := func(digit byte) {
		top := sum >> 25
		sum = sum&(1<<25-1)<<5 ^ uint32(digit)
		for i, g := range [...]uint32{0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3} {
			sum ^= g * (top >> i & 1)
		}
	}
	for i := range len(prefix) {
		add(prefix[i] >> 5)
	}
	add(0)
	for i := range len(prefix) {
		add(prefix[i] & 31)
	}
	for _, r := range text + "qqqqqq" { // zeros in place of the checksum
		add(byte(strings.IndexRune(alphabet, r)))
	}
	for shift := 25; shift >= 0; shift -= 5 {
		text += string(alphabet[(sum^1)>>shift&31])
	}
	return prefix + "1" + text
}
