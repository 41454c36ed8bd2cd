package agent

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// What programs print becomes part of a pod's status, which is stored in the masters' log and in backups,
// and shown to all who may read. The node knows the pod's secrets, and removes them from it.

const (
	maskedSecret = "(sensitive value)"
	// withheldOutput replaces output while the secrets are not known: after a restart of the agent, until
	// the masters answer.
	withheldOutput = "(not shown, because it may contain a secret; see berth logs)"
	// shortestSecret is the length below which a value is too likely to be an ordinary word or number.
	shortestSecret = 4
	// mostFormerSecrets limits what a pod remembers of secrets that it no longer reads.
	mostFormerSecrets = 1024
)

// masker returns a function that removes the pod's secrets from the output of its programs.
func (w *worker) masker(ctx context.Context) func(string) string {
	var forms []string
	for _, versions := range w.versionsInUse() { // a program may still have an earlier version
		secrets := map[string]string{}
		for key, digest := range versions {
			if strings.HasPrefix(key, string(object.KindSecret)+"/") {
				secrets[key] = digest
			}
		}
		contents, err := w.a.contentsOf(ctx, w.pod.Namespace, secrets)
		if object.IsCode(err, object.CodeNotFound) {
			continue // no running container has that version
		}
		if err != nil {
			return func(string) string { return withheldOutput }
		}
		forms = append(forms, printedForms(contents)...)
	}
	w.mu.Lock()
	forms = append(forms, w.formerSecrets...)
	w.mu.Unlock()
	return replacing(forms)
}

// printedForms returns the ways in which programs print the values of secrets.
func printedForms(contents map[string]object.Revealed) (forms []string) {
	for key, content := range contents {
		if !strings.HasPrefix(key, string(object.KindSecret)+"/") {
			continue
		}
		for _, value := range content.Data {
			forms = append(forms, formsOf(value)...)
		}
		for _, value := range content.Binary {
			if raw, err := value.Bytes(); err == nil {
				forms = append(forms, formsOf(string(raw))...)
			}
		}
	}
	return forms
}

// formsOf returns a value, each of its lines, the password in a URL, and the usual encodings.
func formsOf(value string) []string {
	value = strings.TrimSpace(value)
	if len(value) < shortestSecret {
		return nil
	}
	quoted, _ := json.Marshal(value) // a string can always be encoded
	inGo := strconv.Quote(value)     // as the runtime quotes the name of a program
	forms := []string{value, url.QueryEscape(value), url.PathEscape(value), url.User(value).String(), string(quoted[1 : len(quoted)-1]),
		base64.RawStdEncoding.EncodeToString([]byte(value)), inGo[1 : len(inGo)-1]}
	for line := range strings.Lines(value) {
		forms = append(forms, strings.TrimSpace(line))
	}
	if u, err := url.Parse(value); err == nil {
		if password, ok := u.User.Password(); ok {
			forms = append(forms, password)
		}
	}
	return slices.DeleteFunc(forms, func(form string) bool { return len(form) < shortestSecret })
}

// replacing returns a function that masks some strings. Where one begins another, the longer one counts.
func replacing(forms []string) func(string) string {
	slices.SortFunc(forms, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	var pairs []string
	for _, form := range slices.Compact(forms) {
		pairs = append(pairs, form, maskedSecret)
	}
	return strings.NewReplacer(pairs...).Replace
}
