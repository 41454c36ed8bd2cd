package detect

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/cmd/internal/scaffold/envfile"
)

const (
	// settingsFiles are where applications read their environment.
	settingsFiles = djangoSettings + `|(.*/)?(config|env)\.(py|[mc]?[jt]s)|config/[\w/.]+\.(rb|yml|exs)|[^/]+\.(py|go|php|[mc]?[jt]s)|.*Caddyfile`
	// readsVariable finds calls such as ENV.fetch("NAME"), as well as process.env.NAME and the fields of Pydantic's settings.
	readsVariable = `(?m)^[^#\n]*?(?:(?i:env\w*!?|config)(?:\.\w+)?[(\[]\s*["']|(?:process\.|\{)env\.)([A-Z][A-Z0-9_]+)|^    ([A-Z][A-Z0-9_]+): `
	setsVariable  = `(?m)^(?:export +)?([A-Z][A-Z0-9_]+)=()`
	// localServer finds the host of a database on a developer's computer or in a Compose project.
	localServer = `(^|@|^\w[\w+]*://)(127\.0\.0\.1|[\w-]+)(:\d+)?(/|$)`
)

func (s *survey) readEnvFile() (err error) {
	if s.EnvFile != "" {
		s.imported, err = envfile.Read(s.source.path(s.EnvFile))
	}
	for _, name := range []string{"HOME", "HOSTNAME", "PATH", "PWD"} {
		if _, found := s.imported[name]; found {
			delete(s.imported, name)
			s.assume("%s in %s describes another machine, and is left out.", name, s.EnvFile)
		}
	}
	return err
}

// hasServer reports whether a module or the imported variables provide the database of sqlURL or redisURL.
func (s *survey) hasServer(url string) bool {
	engines := []string{"postgresql", "mysql"}
	if url == redisURL {
		engines = []string{"redis"}
	}
	isLocal := regexp.MustCompile(localServer + "|^(sqlite|file)|^$").MatchString
	for name, value := range s.imported {
		for _, engine := range engines {
			if output := outputFor(engine, name); (output == "url" || output == "host") && !isLocal(value) {
				return true
			}
		}
	}
	return s.hasModule(url)
}

func (s *survey) hasModule(url string) bool {
	return slices.ContainsFunc(s.app.Modules, func(m scaffold.Module) bool { return m.Env == url })
}

// namesIn returns the variables that a pattern with two groups finds in some files.
func (s *survey) namesIn(files []string, pattern string) (names []string) {
	compiled := regexp.MustCompile(pattern)
	for _, file := range files {
		for _, groups := range compiled.FindAllStringSubmatch(s.source.text(file), -1) {
			names = append(names, groups[1]+groups[2])
		}
	}
	return names
}

func (s *survey) chooseEnv() error {
	for _, name := range s.Secrets {
		if !envfile.IsName(name) {
			name, _, _ = strings.Cut(name, "=") // the rest may be a secret
			return invalid(fmt.Sprintf("--secret %q must be only the name of an environment variable", name), "It gets a random value. To encrypt your own values, use --env-file FILE.")
		}
	}
	examples := s.namesIn(s.source.find(envExample), setsVariable)
	read := s.namesIn(s.ownFiles(settingsFiles), readsVariable)
	names := slices.Concat(examples, read, s.Secrets, slices.Collect(maps.Keys(s.imported)))
	for _, m := range s.matches {
		names = slices.Concat(names, m.reads, slices.Collect(maps.Keys(m.env)), []string{m.keyFile})
	}
	for _, m := range s.app.Modules {
		names = append(names, m.Env)
	}
	slices.Sort(names)
	s.app.Env = []scaffold.Variable{{Name: "PORT", Expression: scaffold.Quote(cmp.Or(s.stage.env["PORT"], strconv.Itoa(s.app.Port)))}}
	var unset []string
	for _, name := range slices.Compact(names) {
		if name == "" || name == "PORT" {
			continue
		}
		if v, found := s.valueOf(name); found {
			v.Name = name
			s.app.Env = append(s.app.Env, v)
		} else if s.stage.env[name] == "" {
			unset = append(unset, name)
		}
	}
	s.explainEnv(unset)
	return nil
}

// valueOf lists the sources of a variable by their precedence.
func (s *survey) valueOf(name string) (_ scaffold.Variable, found bool) {
	plain := func(text string) (scaffold.Variable, bool) {
		return scaffold.Variable{Expression: scaffold.Quote(text)}, true
	}
	length, isKey := meaning(secretConventions, name)
	if slices.Contains(s.Secrets, name) {
		return scaffold.Variable{Length: cmp.Or(length, secretLength)}, true
	}
	for _, m := range s.app.Modules {
		if expression := databaseExpression(m, name); expression != "" {
			return scaffold.Variable{Expression: expression}, true
		}
	}
	imported, isImported := s.imported[name]
	if format, isHost := meaning(hostConventions, name); isHost && s.Host != "" && !strings.Contains(imported, s.Host) {
		return plain(fmt.Sprintf(format, s.Host))
	}
	if imported != "" {
		return scaffold.Variable{Value: imported}, true
	}
	_, isInImage := s.stage.env[name]
	for _, m := range s.matches {
		if value, has := m.env[name]; has && !isInImage {
			return plain(strings.NewReplacer("$DIR", m.dir, "$1", m.group).Replace(value))
		}
		if m.keyFile == name {
			key := strings.TrimSpace(s.source.text(m.file))
			return scaffold.Variable{Value: key, File: m.file}, key != ""
		}
	}
	switch {
	case isKey: // a key in the image is only a placeholder for the build
		return scaffold.Variable{Length: length}, true
	case isImported:
		return plain("")
	case slices.Contains(strings.Fields(switchConventions), name) && !isInImage:
		return plain("true")
	}
	return scaffold.Variable{}, false
}

func (s *survey) explainEnv(unset []string) {
	var generated, replaced, local []string
	loopback := regexp.MustCompile(`(^|@|//)(localhost|127\.0\.0\.1)(:\d|/|$)`)
	for _, v := range s.app.Env {
		if loopback.MatchString(v.Value) {
			local = append(local, v.Name)
		}
		if v.Length > 0 {
			generated = append(generated, v.Name)
		}
		if s.imported[v.Name] != v.Value && v.File == "" {
			replaced = append(replaced, v.Name)
		}
	}
	if s.hasServer(sqlURL) && !s.hasModule(sqlURL) {
		s.assume("The application and its migration keep using the database that %s names (--with adds a new one).", s.EnvFile)
	}
	if len(local) > 0 {
		s.warn("These values of %s name localhost, which in a container is its own pod: %s.", s.EnvFile, listOf(local))
	}
	if len(generated) > 0 {
		s.assume("New random values work for %s (--secret). To keep existing ones, use --env-file.", listOf(generated))
	}
	if len(replaced) > 0 {
		s.assume("These values of %s do not fit the cluster, and are replaced: %s.", s.EnvFile, listOf(replaced))
	}
	if len(unset) > 0 {
		s.assume("The application works without these variables, which its source mentions (--env-file): %s.", listOf(unset))
	}
}

// KeyLength returns the length of an environment variable for which any random value works, or 0.
func KeyLength(name string) int {
	length, _ := meaning(secretConventions, name)
	return length
}
