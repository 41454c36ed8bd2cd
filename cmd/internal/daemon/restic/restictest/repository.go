package restictest

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/crypto/poly1305" //nolint:staticcheck // restic's format uses it
	"golang.org/x/crypto/scrypt"

	"github.com/berthdev/berth/cmd/internal/daemon/restic"
)

// Require skips the test if restic is not installed.
func Require(t testing.TB) {
	t.Helper()
	if _, err := exec.LookPath("restic"); err != nil {
		t.Skip("restic is not installed: run make setup")
	}
}

// InitStore creates both repositories of a store in a directory, with the nodes' key. Their keys are weak, because
// restic init takes seconds of processor time, and opening one of its keys half a second. For an S3 server, the
// directory is that of the bucket.
func InitStore(t testing.TB, dir, passphrase string) {
	t.Helper()
	Require(t)
	cluster, volumes := restic.Cluster(dir, passphrase), restic.Volumes(dir, passphrase)
	nodes, err := restic.ForNodes(volumes)
	if err != nil {
		t.Fatal(err)
	}
	Init(t, cluster.Repository, cluster.Password)
	Init(t, volumes.Repository, volumes.Password, nodes.Password)
}

// Init writes an empty repository with a weak key for each password, as restic's design document specifies it.
func Init(t testing.TB, dir string, passwords ...string) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"data", "index", "keys", "locks", "snapshots"} {
		must(os.MkdirAll(filepath.Join(dir, name), 0o700))
	}
	master := masterKey[:]
	SetVersion(t, dir, 2)

	type mac struct {
		K []byte `json:"k"`
		R []byte `json:"r"`
	}
	plain, err := json.Marshal(struct {
		Encrypt []byte `json:"encrypt"`
		MAC     mac    `json:"mac"`
	}{master[:32], mac{master[32:48], master[48:]}})
	must(err)
	for _, password := range passwords {
		key := struct {
			KDF        string
			N, R, P    int
			Salt, Data []byte
		}{KDF: "scrypt", N: 128, R: 1, P: 1, Salt: random(64)}
		derived, err := scrypt.Key([]byte(password), key.Salt, key.N, key.R, key.P, 64)
		must(err)
		key.Data = encrypt(derived, plain)
		file, err := json.Marshal(key)
		must(err)
		name := sha256.Sum256(file)
		must(os.WriteFile(filepath.Join(dir, "keys", hex.EncodeToString(name[:])), file, 0o600))
	}
}

// masterKey encrypts all repositories that Init writes.
var masterKey = sha512.Sum512([]byte("restictest"))

// SetVersion writes the configuration of a repository that Init has made, with a version of restic's format.
func SetVersion(t testing.TB, dir string, version int) {
	t.Helper()
	config := fmt.Appendf(nil, `{"version":%d,"id":"%x","chunker_polynomial":"3da3358b4dc173"}`, version, random(32))
	if err := os.WriteFile(filepath.Join(dir, "config"), encrypt(masterKey[:], config), 0o600); err != nil {
		t.Fatal(err)
	}
}

// Lock adds the exclusive lock of a process to a repository that Init has made, and returns its file.
func Lock(t testing.TB, dir, host string, pid int, at time.Time) string {
	t.Helper()
	content := encrypt(masterKey[:], fmt.Appendf(nil, `{"time":%q,"exclusive":true,"hostname":%q,"pid":%d}`, at.Format(time.RFC3339), host, pid))
	file := filepath.Join(dir, "locks", fmt.Sprintf("%x", sha256.Sum256(content)))
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Files returns the contents of the files below a directory by their paths.
func Files(t testing.TB, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func random(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// encrypt returns the nonce, the text in AES-256-CTR, and its Poly1305-AES. The key has 64 bytes.
func encrypt(key, plain []byte) []byte {
	nonce, text := random(16), make([]byte, len(plain))
	block, _ := aes.NewCipher(key[:32]) // the lengths of the keys are valid
	cipher.NewCTR(block, nonce).XORKeyStream(text, plain)
	var macKey [32]byte
	copy(macKey[:16], key[48:])
	block, _ = aes.NewCipher(key[32:48])
	block.Encrypt(macKey[16:], nonce)
	var sum [16]byte
	poly1305.Sum(&sum, text, &macKey)
	return slices.Concat(nonce, text, sum[:])
}
