package machines

import (
	"cmp"
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/stack"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/host"
)

// formerPatience is how long the former cluster gets to answer.
const formerPatience = 20 * time.Second

// storeLocation checks the flags of a recovery, and returns the store as berth cluster recover expects it. It also accepts
// the URL of berth init --with backup=URL.
func storeLocation(f stack.MachineFlags) (string, error) {
	invalid := func(message, hint string) (string, error) {
		return "", &object.Error{Code: object.CodeInvalid, Message: message, Hint: hint}
	}
	location := f.Recover
	if strings.HasPrefix(location, "https://") || strings.HasPrefix(location, "http://") {
		location = "s3:" + location
	}
	isS3 := strings.HasPrefix(location, "s3:")
	switch {
	case location == "" && f.RecoverBackup != "":
		return invalid("--recover-backup needs --recover", "")
	case location == "":
	case len(f.Replace)+len(f.Lost)+len(f.Reboot) > 0:
		return invalid("--recover cannot be combined with --replace, --lost or --reboot", "A recovery replaces all machines.")
	case isS3 && strings.Contains(location, "@"):
		return invalid("--recover must not contain credentials", "Pass the keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.")
	case !isS3 && !strings.HasPrefix(location, "/"):
		return invalid("--recover is not the location of a backup", "Write the URL of the bucket, such as https://s3.example/backups, or the absolute path of a directory on the machines.")
	}
	return location, nil
}

// prepareRecovery returns the store with its secrets if a plan reads one. It refuses while the former cluster answers.
func (a *application) prepareRecovery(ctx context.Context, p *machines.Plan) (host.Store, error) {
	if !slices.ContainsFunc(p.Steps, func(s machines.Step) bool { return s.Kind == machines.StepRecover }) {
		return host.Store{}, nil
	}
	if name := a.answeringLogin(ctx, p.ClusterID); name != "" {
		return host.Store{}, &object.Error{Code: object.CodeConflict, Message: "the former cluster still answers, as berth --cluster " + name + " status shows",
			Hint: "Nothing was changed. Two copies would write to the same store. Power its servers off, or move without losing data: add blocks for the new machines, and set roles = [] in the old ones."}
	}
	return askForStore(a.s, a.options)
}

// answeringLogin returns the name of a login through which a cluster answers, or "". The new machines ask too, but the
// former ones may admit only their members.
func (a *application) answeringLogin(ctx context.Context, clusterID string) string {
	path := client.ConfigPath(a.s.Environ)
	file, _ := client.ReadFile(path) // updateLogin reports a damaged file
	for _, name := range slices.Sorted(maps.Keys(file.Clusters)) {
		login, err := client.Load(name, onlyConfig(path))
		if err != nil || !isOfCluster(file.Clusters[name].CA, filepath.Dir(path), clusterID) {
			continue
		}
		login.SSHConfig = a.s.Env("BERTH_SSH_CONFIG")
		if answers(ctx, login) {
			return name
		}
	}
	return ""
}

// isOfCluster reports whether a file has the CA of a cluster, whose name ends in the cluster's ID.
func isOfCluster(file, dir, clusterID string) bool {
	if !filepath.IsAbs(file) {
		file = filepath.Join(dir, file)
	}
	text, _ := os.ReadFile(file) // a login with a token has none
	ca, err := pki.Leaf(text)
	return err == nil && strings.HasSuffix(ca.Subject.CommonName, " "+clusterID)
}

func answers(ctx context.Context, login client.Config) bool {
	cl, err := client.New(login)
	if err != nil {
		return false
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, formerPatience)
	defer cancel()
	_, err = cl.Status(ctx)
	return err == nil
}

func askForStore(s *cli.Session, o machines.Options) (store host.Store, err error) {
	store.Location, store.Backup = o.Recover, o.RecoverBackup
	secret := func(variable, label string) (string, error) {
		if value := s.Env(variable); value != "" {
			return value, nil
		}
		return s.AskStoreSecret(label, "Pass it in "+variable+".")
	}
	if store.Passphrase, err = secret("BERTH_BACKUP_PASSPHRASE", "Passphrase"); err != nil || !strings.HasPrefix(store.Location, "s3:") {
		return store, err
	}
	if store.AccessKeyID, err = secret("AWS_ACCESS_KEY_ID", "S3 access key ID"); err != nil {
		return store, err
	}
	if store.SecretAccessKey, err = secret("AWS_SECRET_ACCESS_KEY", "S3 secret access key"); err != nil {
		return store, err
	}
	store.Region = cmp.Or(s.Env("AWS_REGION"), s.Env("AWS_DEFAULT_REGION"))
	if file := s.Env("AWS_CA_BUNDLE"); file != "" {
		ca, err := os.ReadFile(file)
		store.CA = string(ca)
		return store, err
	}
	return store, nil
}
