// Command corpus converts a collection of applications, and reports how many lose no behavior and become
// healthy in a simulated cluster. The collection has a directory for each format, and in those one for each
// application. It fails if a conversion does, or if a result is not valid or not formatted.
//
//	corpus -berth bin/berth DIR
package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/convert"
)

func main() {
	log.SetFlags(0)
	berth := flag.String("berth", "bin/berth", "the program")
	flag.Parse()
	dirs, _ := filepath.Glob(filepath.Join(flag.Arg(0), "*", "*"))
	if flag.NArg() != 1 || len(dirs) == 0 {
		log.Fatal("usage: make corpus CORPUS=DIR, where DIR/FORMAT/NAME is an application")
	}
	valid, healthy, whole := 0, 0, 0
	for _, dir := range dirs {
		r := try(*berth, dir)
		if r.problem != "" || r.lost > 0 {
			fmt.Printf("%-40s %2d lost  %s\n", filepath.Base(filepath.Dir(dir))+"/"+filepath.Base(dir), r.lost, r.problem)
		}
		valid, healthy, whole = valid+count(r.valid), healthy+count(r.healthy), whole+count(r.healthy && r.lost == 0)
	}
	fmt.Printf("%d applications: %d valid, %d healthy, %d healthy without a loss\n", len(dirs), valid, healthy, whole)
	if valid < len(dirs) {
		os.Exit(1)
	}
}

func count(b bool) int {
	if b {
		return 1
	}
	return 0
}

type outcome struct {
	valid, healthy bool
	lost           int
	problem        string
}

func try(berth, dir string) (o outcome) {
	out, err := os.MkdirTemp("", "corpus")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(out)
	run := func(args ...string) ([]byte, bool) {
		output, err := exec.Command(berth, args...).CombinedOutput()
		if err != nil {
			o.problem = fmt.Sprintf("berth %s: %v\n%s", args[len(args)-1], err, output)
		}
		return output, err == nil
	}
	var report convert.Result
	if output, ok := run("convert", dir, "--offline", "--json", "--out", out, "--stack", "corpus"); !ok || json.Unmarshal(output, &report) != nil {
		return o
	}
	o.lost = report.Count(convert.Lost)
	main, _ := os.ReadFile(filepath.Join(out, "main.hcl"))
	certificate, key := keyPair(string(main))
	var values strings.Builder
	for _, n := range report.Notes {
		if n.Kind == convert.Value {
			fmt.Fprintf(&values, "%s = %s\n", n.Variable, example(n, certificate, key))
		}
	}
	if _, ok := run("-C", out, "fmt", "--check"); !ok {
		return o
	}
	if err := os.WriteFile(filepath.Join(out, "berth.hclvars"), []byte(values.String()), 0o600); err != nil {
		log.Fatal(err)
	}
	if _, o.valid = run("-C", out, "validate"); o.valid {
		_, o.healthy = run("-C", out, "test")
	}
	return o
}

// example returns a value for a variable that the input does not set.
func example(n convert.Note, certificate, key []byte) string {
	switch {
	case n.Type == "number":
		return fmt.Sprint(20000 + n.Line)
	case n.Type != "string":
		return `{ example = "example" }`
	case strings.Contains(n.Message, "tls.crt"):
		return strconv.Quote(string(certificate))
	case strings.Contains(n.Message, "tls.key"):
		return strconv.Quote(string(key))
	case strings.Contains(n.Path, "volume") || strings.HasSuffix(n.Variable, "_path"):
		return `"/srv/` + n.Variable + `"`
	}
	return `"example"`
}

var host = regexp.MustCompile(`(?m)^  host += "([\w.*-]+)"`)

// keyPair returns a self-signed certificate for the hosts of a configuration, and its key, in PEM format.
func keyPair(configuration string) (certificate, key []byte) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	for _, m := range host.FindAllStringSubmatch(configuration, -1) {
		template.DNSNames = append(template.DNSNames, m[1])
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		log.Fatal(err)
	}
	key, _ = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}
