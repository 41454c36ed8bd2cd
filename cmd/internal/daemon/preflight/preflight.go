// Package preflight checks whether this machine can do a job, before anything is changed. It gets a description of
// what is needed and returns every problem with its fix. It knows neither commands nor clusters.
package preflight

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Needs describes a job.
type Needs struct {
	Systemd    bool   // services are installed
	Containers bool   // a node runs
	Runtime    string // the OCI runtime that the node is configured with, if it is not runc
	Ports      []Port
	Ranges     []Range
	Dir        string // where the data will be; it need not exist

	// Running are the roles whose services are active. The other fields leave out what they need.
	Running []object.Role
}

// Port is an address at which a program will listen.
type Port struct {
	Address string
	Flag    string // that chooses another one; optional
}

// Range is a range of addresses that this machine must not use yet.
type Range struct {
	Prefix netip.Prefix
	Flag   string // that chooses another one; optional
}

// Status is the outcome of a check.
type Status string

// The outcomes. Only a problem stops a command.
const (
	OK      Status = "ok"
	Warning Status = "warning"
	Problem Status = "problem"
)

// Result is what one check has found.
type Result struct {
	Check  string `json:"check"`
	Status Status `json:"status"`
	Detail string `json:"detail"`
	Fix    string `json:"fix,omitempty"`
}

// Report has the results of all checks.
type Report []Result

// Run checks a machine on which root runs masters or nodes.
func Run(ctx context.Context, n Needs) Report {
	report := checkSystem(ctx, n)
	for _, p := range n.Ports {
		report = append(report, checkPort(p))
	}
	return report
}

func checkPort(p Port) Result {
	l, err := net.Listen("tcp", p.Address)
	if err == nil {
		l.Close()
		return Result{Check: "ports", Status: OK, Detail: p.Address + " is free"}
	}
	fix := "Stop the program that uses the port; ss -tlnp shows it."
	if p.Flag != "" {
		fix += " Or choose another address with " + p.Flag + "."
	}
	return Result{"ports", Problem, fmt.Sprintf("cannot use %s: %v", p.Address, err), fix}
}

// With returns the results that have a status.
func (r Report) With(s Status) (out Report) {
	for _, x := range r {
		if x.Status == s {
			out = append(out, x)
		}
	}
	return out
}

// Err returns one error with all problems and their fixes, or nil. job completes "this machine cannot".
func (r Report) Err(job string) *object.Error {
	problems := r.With(Problem)
	if len(problems) == 0 {
		return nil
	}
	var lines []string
	for _, x := range problems {
		lines = append(lines, "- "+x.Check+": "+x.Detail)
		if x.Fix != "" {
			lines = append(lines, "  "+x.Fix)
		}
	}
	code := object.CodeInvalid
	if problems[0].Check == checkRoot {
		code = object.CodeForbidden
	}
	return &object.Error{Code: code, Message: "this machine cannot " + job, Hint: strings.Join(lines, "\n")}
}

const checkRoot = "root"
