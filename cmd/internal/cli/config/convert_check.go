package config

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/convert"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	"github.com/berthdev/berth/hcl"
)

// checkStrictly returns the reasons for which --strict refuses a result. It leaves no files behind.
func checkStrictly(r *convert.Result) (object.Diagnostics, error) {
	dir, err := os.MkdirTemp("", "berth-convert")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	if _, err := r.Write(dir, false); err != nil {
		return nil, err
	}
	diags, err := checkResult(r, dir)
	for _, d := range diags {
		if d.Range != nil { // The user never sees the temporary directory.
			d.Range.File = strings.TrimPrefix(d.Range.File, dir+string(os.PathSeparator))
		}
	}
	if diags.HasErrors() {
		diags.Errorf("", "The result is not valid", "Nothing was written. To write the result and correct it there, omit --strict.")
	} else if lost := r.Count(convert.Lost); lost > 0 {
		diags.Errorf("", "Behavior would be lost", "The conversion loses behavior in %s, so nothing was written. To accept that, omit --strict.", cli.Plural(lost, "place"))
	}
	return diags, err
}

// checkResult validates the result in a directory, and plans it for an empty cluster. What that plan refuses
// is added to the report as a loss, because the user's cluster may have what it lacks.
func checkResult(r *convert.Result, dir string) (object.Diagnostics, error) {
	cfg, diags := hcl.Load(dir, hcl.Options{Unset: true})
	if diags.HasErrors() {
		return diags, nil
	}
	cluster, err := newTestCluster(nil, time.Now())
	if err != nil {
		return diags, err
	}
	d, m := desired.Of(withStandIns(r, dir, cfg)), cluster.planner()
	m.Forecast = func(*object.Plan) (object.Forecast, error) { return object.Forecast{}, nil } // The nodes are not known.
	_, found := withDiagnostics(m, &plan.Request{Desired: &d})
	var notes []convert.Note
	for _, x := range found {
		if x.Severity == object.SeverityError {
			n := convert.Note{Kind: convert.Lost, File: r.Files[0].Path, Line: 1, Path: x.Address, Message: "The result cannot be planned. " + x.Summary + ": " + x.Detail}
			if x.Range != nil {
				n.Line = x.Range.Start.Line
			}
			notes = append(notes, n)
		}
	}
	r.Notes = slices.Insert(r.Notes, 0, notes...)
	return diags, nil
}

// withStandIns returns the configuration with made-up values for those that the user has yet to supply. A plan
// would take them for empty, and so would find two hosts equal, for example.
func withStandIns(r *convert.Result, dir string, cfg *hcl.Configuration) *hcl.Configuration {
	o := hcl.Options{Unset: true}
	for i, n := range r.Notes {
		if n.Type == "string" {
			o.Vars = append(o.Vars, hcl.VarArgument{Assignment: fmt.Sprintf("%s=value-%d", n.Variable, i)})
		}
	}
	if len(o.Vars) > 0 {
		if complete, diags := hcl.Load(dir, o); !diags.HasErrors() { // A path, for example, needs a real value.
			cfg = complete
		}
	}
	certificates := map[[2]string]bool{} // the secrets that have a real one
	for _, declared := range cfg.Objects {
		if secret, ok := declared.Object.(*object.Secret); ok {
			certificate, _ := secret.Spec.Data[object.TLSCertificate].Reveal()
			privateKey, _ := secret.Spec.Data[object.TLSKey].Reveal()
			certificates[[2]string{secret.Namespace, secret.Name}] = strings.Contains(certificate, "-----BEGIN") && strings.Contains(privateKey, "-----BEGIN")
			for key, value := range secret.Spec.Data {
				if _, known := value.Reveal(); !known {
					secret.Spec.Data[key] = object.NewSensitive(plan.UnknownValue)
				}
			}
		}
	}
	for _, declared := range cfg.Objects {
		if in, ok := declared.Object.(*object.Ingress); ok && in.Spec.TLS != nil && !certificates[[2]string{in.Namespace, in.Spec.TLS.Secret}] {
			in.Spec.TLS = nil
		}
	}
	return cfg
}
