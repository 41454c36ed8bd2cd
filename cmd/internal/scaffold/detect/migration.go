package detect

import (
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/scaffold"
)

const (
	migrationCommand = `(?m)^[^#\n]*(migrat|db upgrade|db:prepare|upgrade head)`
	// runsItsArguments finds the line with which an entrypoint script ends.
	runsItsArguments = `(?m)^\s*exec +((gosu|su-exec) \S+ |\S*entrypoint\S* |bundle exec )?"?\$\{?@`
	// packageRunner finds a program that provides the environment of the start command.
	packageRunner = `^(uv|poetry|pipenv|pdm) run `
	shellSyntax   = "\"'\\$&|;<>()*?`~#=\n"
)

func (s *survey) chooseMigration() {
	line, dir := strings.TrimSpace(s.Migrate), s.stage.workDir
	if i := slices.IndexFunc(s.matches, func(m match) bool { return m.migrate != "" }); i >= 0 && line == "" {
		runner := regexp.MustCompile(packageRunner).FindString(strings.Join(s.stage.cmd, " "))
		line, dir = runner+s.matches[i].migrate, s.matches[i].dir
		s.assume("Each release first runs %q (--migrate).", line)
	}
	if line == "" || line == None {
		return
	}
	m := &scaffold.Migration{Command: strings.Fields(line), KeepsEntrypoint: s.entrypointRunsArguments()}
	if strings.ContainsAny(line, shellSyntax) {
		m.Command = []string{"sh", "-c", line}
	}
	if dir != s.stage.workDir {
		m.WorkDir = dir
		m.KeepsEntrypoint = m.KeepsEntrypoint && path.IsAbs(s.stage.entrypoint[0])
	}
	s.app.Migration = m
}

// entrypointRunsArguments reports whether the entrypoint only prepares the container. Another one would start the
// server instead of the migration.
func (s *survey) entrypointRunsArguments() bool {
	if len(s.stage.entrypoint) == 0 {
		return false
	}
	program := s.stage.entrypoint[len(s.stage.entrypoint)-1]
	if script := s.script(program); script != "" {
		return regexp.MustCompile(runsItsArguments).MatchString(script)
	}
	return strings.Contains(program, "entrypoint") // the convention of the official images
}

// checkCommand finds an image that leaves its command to a Compose file.
func (s *survey) checkCommand() {
	endsWithArguments := regexp.MustCompile(runsItsArguments + `\S*\s*\z`)
	awaitsCommand := len(s.stage.entrypoint) == 1 && endsWithArguments.MatchString(s.script(s.stage.entrypoint[0]))
	if awaitsCommand && len(s.stage.cmd) == 0 {
		s.warn("The Dockerfile has no CMD for its entrypoint. Add one that starts the web server, or set args in the container \"web\".")
	}
}

func (s *survey) migratesAtStart() bool {
	return regexp.MustCompile(migrationCommand).MatchString(s.startCommand())
}

// startCommand returns the command line of the image, followed by the scripts that it names.
func (s *survey) startCommand() string {
	const mostScripts = 20
	line := strings.Join(slices.Concat(s.stage.entrypoint, s.stage.cmd), " ")
	parts, words := []string{line}, strings.Fields(line)
	var manifest struct{ Scripts map[string]string }
	_ = json.Unmarshal([]byte(s.source.text("package.json")), &manifest) // most applications have none
	for _, word := range words[:min(len(words), mostScripts)] {
		parts = append(parts, s.script(word), manifest.Scripts[word])
	}
	return strings.Join(parts, "\n")
}

// script returns the text of the script in the source that a program of the image was probably copied from, or "".
func (s *survey) script(program string) string {
	for _, file := range s.ownFiles(`(.*/)?` + regexp.QuoteMeta(path.Base(program)) + `(\.sh)?`) {
		if text := s.source.text(file); strings.HasPrefix(text, "#!") || strings.HasSuffix(file, ".sh") {
			return text
		}
	}
	return ""
}
