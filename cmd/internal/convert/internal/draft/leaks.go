package draft

import (
	"bytes"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	// passwordSetting matches a setting with a secret, and has its value as the last group that matches.
	passwordSetting = regexp.MustCompile(`(?i)(?:passw(?:or)?d|secret|token|(?:auth|api|private)_?key|_auth|authorization)\\?["']?\s*[:=]\s*\\?["']?([\w+!@#^&*-][^\s"']{2,})` +
		`|(?:requirepass|masterauth|redis-cli.*[ "]-a|curl.*[ "]-u|mysql\w*.*[ "]-p)[", ]*([\w+!@#^&*][^\s"']{2,})|hooks\.slack\.com/(\w+)`)
	// noLiteral matches values that are references or switches.
	noLiteral = regexp.MustCompile(`^(?i:(var|secret|config_map)\.|file\(|(true|false|yes|off|none|null)\b)`)
	word      = regexp.MustCompile(`[\w+!@#^&*-]+`)
)

// CheckLeaks reports the lines that are meant for git and seem to have a password, with one note for each
// file of HCL or config map. These notes
// are about the result, so they are not comments in it.
func (c *Config) CheckLeaks(files []File) {
	known := map[string]bool{}
	for _, v := range c.variables {
		// A short value, or a plain word such as postgres, would match too much.
		if t, ok := v.secret.(Text); ok && len(t) >= 6 && (len(t) >= 12 || strings.ContainsFunc(string(t), func(r rune) bool { return r < 'a' || r > 'z' })) && IsSecretName(v.Name) {
			known[string(t)] = true
		}
	}
	var groups []string
	found := map[string][]Note{}
	for _, f := range files {
		elements := strings.Split(f.Path, "/")
		group, number := path.Join(elements[:min(len(elements), 2)]...), 0
		for line := range bytes.Lines(f.Data) {
			if number++; !f.Private && leaks(strings.TrimSpace(string(line)), known) {
				if found[group] == nil {
					groups = append(groups, group)
				}
				found[group] = append(found[group], Note{Kind: Check, File: f.Path, Line: number})
			}
		}
	}
	for _, group := range groups {
		n := found[group][0]
		n.Message = "This line of the result seems to have a password. If it does, move it to a secret before you commit the file."
		if count := len(found[group]); count > 1 {
			n.Message += fmt.Sprintf(" There are %d such lines in %s.", count, group)
		}
		c.notes = append(c.notes, n)
	}
}

func leaks(line string, known map[string]bool) bool {
	if strings.HasPrefix(line, "#") { // prose may mention a flag, but a URL that was commented out is a leak
		return strings.Contains(line, "://") && HasLiteralPassword(line)
	}
	if HasLiteralPassword(line) || HasPrivateKey(line) {
		return true
	}
	if len(known) > 0 {
		for _, w := range word.FindAllString(line, -1) {
			if known[w] || known[strings.TrimPrefix(w, "-p")] {
				return true
			}
		}
	}
	if !mayHavePassword(line) {
		return false
	}
	return slices.ContainsFunc(passwordSetting.FindAllStringSubmatch(line, -1), func(m []string) bool { return !noLiteral.MatchString(m[1] + m[2] + m[3]) })
}
