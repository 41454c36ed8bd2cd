package seal_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
)

// fixedRing is a keyring as the first release wrote it.
func fixedRing(t *testing.T) *seal.Keyring {
	key := base64.StdEncoding.EncodeToString([]byte("0123456789abcdef0123456789abcdef"))
	k, err := seal.Import("", []byte(`{"cluster":"00112233aabbccdd","root":"`+key+`","primary":"00000001","keys":[{"id":"00000001","key":"`+key+`"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func secretWith(namespace, name, ciphertext string) *object.Secret {
	return &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: namespace, Name: name},
		Spec: object.SecretSpec{Data: map[string]object.Sensitive{"k": {Encrypted: ciphertext}}}}
}

// Repositories keep keys and ciphertexts for years, so neither the derivation nor the format may change.
func TestCommittedCiphertextStaysValid(t *testing.T) {
	const key = "berth-public-key:00112233aabbccdd:age1vnh6mklsewdyj6grzp85xflc78s49ayphx2lrsj5m2u4e84hfedqctyhsn"
	const ciphertext = "berth-encrypted:v1:00112233aabbccdd:pr-*:secret.db:age.YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0-IFgyNTUxOSBWTTcyZjlLUHdMVldYdFlBK0ZEaTlBSnZxUmo0WWJDZHNHYVlEMEJ3WG5ZCnJtdlNaV1d0K0xhMERhckE5WnMyVU43L1JWcXFYK0trYXA0T3dSSUVJTDgKLS0tIE96YkM0OTJPZHJjaU1wMVlRZ1BhRy9TOFF3VFB0emFuU05NRzVQd2F0TWsKvbFdOIFEGosQJoNI2UVRfhc4EWPSWyby-E52Pt6jKr90AbBLRCb6O8o639g7MqoN-EHFtmvg1RBQqPJt4J0bO5kyMybTxsY:27f8a646"
	k := fixedRing(t)
	id, err := k.Prepare()
	if err == nil {
		err = k.Promote(id)
	}
	if err != nil {
		t.Fatal(err)
	}
	exported, err := k.Export()
	if err != nil {
		t.Fatal(err)
	}
	joined, err := seal.Import("", exported)
	if err != nil {
		t.Fatal(err)
	}
	for _, master := range []*seal.Keyring{k, joined} {
		if got := master.PublicKey().String(); got != key {
			t.Errorf("the public key is %s", got)
		}
		if got, err := master.Decrypt(secretWith("pr-12", "db", ciphertext), "k"); got != "hunter2" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	}
}

func TestDecryptRefuses(t *testing.T) {
	k := fixedRing(t)
	other, err := seal.Generate("")
	if err != nil {
		t.Fatal(err)
	}
	encrypt := func(k *seal.Keyring, value string, edit func(*object.Ciphertext)) string {
		text, err := k.PublicKey().Encrypt([]byte(value), []string{"prod"}, []string{"secret.db"})
		if err != nil {
			t.Fatal(err)
		}
		c, err := object.ParseCiphertext(text)
		if err != nil {
			t.Fatal(err)
		}
		edit(&c) // the checksum is computed again
		return c.String()
	}
	unchanged := func(*object.Ciphertext) {}
	for _, c := range []struct {
		secret *object.Secret
		want   string
	}{
		{secretWith("prod-2", "db", encrypt(k, "hunter2", unchanged)), "for the namespace prod"},
		{secretWith("prod", "web", encrypt(k, "hunter2", unchanged)), "for secret.db"},
		{secretWith("prod", "db", encrypt(other, "hunter2", unchanged)), "for the cluster " + other.Cluster()},
		{secretWith("prod", "db", encrypt(k, "hunter2\xff", unchanged)), "binary_data"},
		{secretWith("dev", "db", encrypt(k, "hunter2", func(c *object.Ciphertext) { c.Scope.Namespaces = []string{"*"} })), "cannot be decrypted"},
		{secretWith("prod", "d", encrypt(k, "hunter2", func(c *object.Ciphertext) { c.Scope.Objects = []string{"secret.d"} })), "cannot be decrypted"},
		{secretWith("prod", "db", encrypt(other, "hunter2", func(c *object.Ciphertext) { c.Scope.Cluster = k.Cluster() })), "cannot be decrypted"},
		{secretWith("prod", "db", encrypt(k, "hunter2", func(c *object.Ciphertext) { c.Payload[len(c.Payload)-1]++ })), "cannot be decrypted"},
	} {
		got, err := k.Decrypt(c.secret, "k")
		if got != "" || !object.IsCode(err, object.CodeInvalid) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("want %q, got %q, %v", c.want, got, err)
		}
	}
}

// A client that does not know ciphertexts sends one as a plain value.
func TestCiphertextIsNotStoredAsAValue(t *testing.T) {
	k := fixedRing(t)
	text, err := k.PublicKey().Encrypt([]byte("hunter2"), []string{"prod"}, []string{"secret.db"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := k.Seal(secretWith("prod", "db", "").Ref(), "k", text); !object.IsCode(err, object.CodeInvalid) {
		t.Fatal(err)
	}
}

func TestEncryptLimit(t *testing.T) {
	for size, fits := range map[int]bool{seal.MaxValue: true, seal.MaxValue + 1: false} {
		if _, err := fixedRing(t).PublicKey().Encrypt(make([]byte, size), []string{"*"}, []string{"secret.db"}); (err == nil) != fits {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}

// filebase64 keeps the bytes of a file, however an editor has saved it.
func TestCiphertextInBase64IsRecognized(t *testing.T) {
	k, err := seal.Generate("")
	if err != nil {
		t.Fatal(err)
	}
	text, err := k.PublicKey().Encrypt(nil, []string{"a"}, []string{"secret.b"})
	if err != nil {
		t.Fatal(err)
	}
	wide := strings.Join(strings.Split(text, ""), "\x00")
	for _, file := range []string{text, "\uFEFF" + text, "\r\n  " + text, "\xff\xfe" + wide + "\x00", "\xfe\xff\x00" + wide} {
		if !object.HasCiphertext(base64.StdEncoding.EncodeToString([]byte(file))) {
			t.Errorf("%.20q is taken for a plain value", file)
		}
	}
}

// Neither composing nor encrypting again frees a value from its scope.
func TestScopeHoldsForEveryUse(t *testing.T) {
	k := fixedRing(t)
	own, _ := k.PublicKey().Encrypt([]byte("very secret"), []string{"dev"}, []string{"secret.db", "resource.vault.main"})
	foreign, _ := k.PublicKey().Encrypt([]byte("hunter2"), []string{"prod"}, []string{"secret.db"})
	widened, _ := object.ParseCiphertext(foreign)
	widened.Scope.Namespaces = []string{"*"}
	for _, text := range []string{own + ":" + foreign, own + widened.String(), "p=berth-encrypted:via:substr:" + own, "no ciphertext"} {
		if got, err := k.Decrypt(secretWith("dev", "db", text), "k"); !object.IsCode(err, object.CodeInvalid) {
			t.Errorf("%s: got %q, %v", text, got, err)
		}
	}
	instance := &object.Instance{Meta: object.Meta{Kind: object.InstanceKind("vault"), Namespace: "dev", Name: "main"}}
	instance.Spec.Secrets = map[string]object.Sensitive{"k": {Encrypted: `"a:` + own + `"`}}
	if got, err := k.Decrypt(instance, "k"); err == nil {
		t.Errorf("a resource type gets %q", got)
	}
	if got, err := k.Reencrypt(widened.String()); err == nil {
		t.Errorf("an edited scope became valid: %s", got)
	}
	if _, err := k.SealEncrypted(secretWith("dev", "db", "berth-encrypted:"+own), "k"); err != nil {
		t.Errorf("the first letter of the value causes an error: %v", err)
	}
}
