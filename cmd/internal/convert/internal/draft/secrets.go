package draft

import (
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// secrets remembers what has been moved into secrets, so that each variable is stored once.
type secrets struct {
	stored map[storedKey]Code
	byName map[storedKey]*ownSecret
}

type storedKey struct {
	namespace string
	value     Code
}

// ownSecret is a secret that the input does not have.
type ownSecret struct {
	*Object
	data Map
	keys Names
}

var (
	secretName = regexp.MustCompile(`(?i)passw(or)?d|passphrase|secret|token|credential|apikey|authkey|(^|[_.-])((db|admin|root|smtp|user)?pass|pwd|pw|keys?|pat|salt|cookie|dsn)$|(api|private|access|encryption)[_.-]key`)
	// plainName matches names that only describe a secret, such as DB_PASSWORD_FILE.
	plainName = regexp.MustCompile(`(?i)^(old)?pwd$|public|[_.-](file|path|dir|name|length|size|ttl|timeout|lifetime|minutes|hours|days|seconds|type|url|uri|header|enabled?|interval|expiry|expiration)$`)
	// plainValue matches the values of switches, and absolute paths with an extension.
	plainValue = regexp.MustCompile(`(?i)^(|true|false|yes|no|on|off|[01]|(/[\w.-]+)+\.\w+)$`)

	secretFlag = `--?(?:(?:[a-mo-z]|n[a-np-z])[\w.-]*)?(?:password|passwd|requirepass|masterauth|secret|token)`
	// embedded matches passwords inside a text. Each alternative has the password as its only group.
	embedded = regexp.MustCompile(`(?i)` + strings.Join([]string{
		`://[^/\s:"',]*:([^/\s@$][^/\s@]*(?:@[^/\s@"',;?]*)*)@`, // user and password may have an unescaped @
		`://[\w.-]*:(\d*[a-z+][\w+=-]*/[\w+=/-]*)@`,             // or a slash, as in base64
		`:\\/\\/[^/\s:"',]*:([^/\s@$][^/\s@]*)@`,                // JSON may escape slashes
		`https?://([\w-]{20,})@`,                                // a token in place of the user
		`[?&](?:[\w-]*(?:token|secret|signature|api_?key)|sig|pass)=([^\s"'$;&]+)`,
		`\w:([^/\s@$][^\s@]*)@(?:tcp|unix)\(`,
		`jdbc:oracle:\w+:\w+/([^\s@$][^\s@]*)@`,
		`(?:^|\s)` + secretFlag + `(?:=|\s+)["']?([^\s"'$;&|<>(` + "`" + `-][^\s"';&|]*)`,
		`\b(?:password|pwd|accountkey|sharedaccesskey)=([^\s"'$;&]+)`,
	}, "|"))
	// placeholder matches what a program or a template replaces with the password.
	placeholder = regexp.MustCompile(`\$[{(]|^(\{\{|\{\w*}|%[s(]|<\w+>|\\)`)
	flagAlone   = regexp.MustCompile(`(?i)^` + secretFlag + `$`)
)

// IsSecretName reports whether a variable of this name usually holds a password or key.
func IsSecretName(name string) bool {
	return secretName.MatchString(name) && !plainName.MatchString(name)
}

// IsSecret reports whether the value of an environment variable is a password or key as a whole.
func IsSecret(name, value string) bool {
	return IsSecretName(name) && !plainValue.MatchString(value) || HasPrivateKey(value)
}

// HasPrivateKey reports whether a text has a private key, in PEM format or for WireGuard.
func HasPrivateKey(text string) bool {

	return strings.Contains(text, "PRIVATE KEY-----") || strings.Contains(text, "PrivateKey =")
}

// HasPassword reports whether a text contains a password, as a URL or a command line may.
func HasPassword(text string) bool {
	return mayHavePassword(text) && embedded.MatchString(text)
}

// HasLiteralPassword is like HasPassword, but ignores placeholders.
func HasLiteralPassword(text string) bool {
	for start, end := range literalPasswords(text) {
		if !placeholder.MatchString(text[start:end]) {
			return true
		}
	}
	return false
}

// literalPasswords yields the start and end of each password in a text that is neither an expression nor a switch.
func literalPasswords(text string) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		if !mayHavePassword(text) {
			return
		}
		for _, m := range embedded.FindAllStringSubmatchIndex(text, -1) {
			group := slices.DeleteFunc(m[2:], func(offset int) bool { return offset < 0 })
			password := text[group[0]:group[1]]
			if !strings.Contains(password, "\x00") && !plainValue.MatchString(password) && !yield(group[0], group[1]) {
				return
			}
		}
	}
}

// mayHavePassword is a quick test for the texts that embedded or passwordSetting may match.
func mayHavePassword(text string) bool {
	lower := strings.ToLower(text)
	return slices.ContainsFunc(hints, func(hint string) bool { return strings.Contains(lower, hint) })
}

var hints = []string{"@", "pass", "pwd", "secret", "token", "key", "auth", "sig", "redis-cli", "curl", "mysql", "slack"}

// Store puts a sensitive expression into a secret, because containers can refer to secrets but not to
// sensitive variables. It returns the reference. The name DB_PASSWORD gives the key password of the secret
// db, so that a changed value restarts few workloads. owner is the workload that needs the value.
func (c *Config) Store(owner *Object, name string, value Code) Text {
	s := &c.secrets
	if s.stored == nil {
		s.stored, s.byName = map[storedKey]Code{}, map[storedKey]*ownSecret{}
	}
	at := storedKey{owner.Namespace, value}
	if s.stored[at] == "" {
		group, key := owner.Name, variableName(name)
		if i := strings.LastIndex(key, "_"); i > 0 && !IsSecretName(key[:i]) && key[:i] != "api" {
			group, key = key[:i], startWithLetter(key[i+1:])
		}
		id := storedKey{owner.Namespace, Code(Name(group))}
		own := s.byName[id]
		if own == nil {
			own = &ownSecret{Object: c.Place(c.Declare(object.KindSecret, owner.Namespace, Name(group)))}
			s.byName[id] = own
		}
		key = own.keys.take(key, "_")
		own.data = append(own.data, Pair{key, value})
		own.Set("data", own.data)
		s.stored[at] = own.Ref("data").Index(key)
	}
	return Insert(s.stored[at])
}

// conceal moves a literal password to the file of secrets, and returns its reference.
func (c *Config) conceal(owner *Object, name, value string) Text {
	variable := name
	if c.varNames.Has(variableName(name)) || !strings.ContainsAny(name, "_.-") {
		variable = owner.Name + "_" + name
	}
	return c.Store(owner, variable, c.SecretVariable(variable, value).Ref())
}

// ConcealEnv returns the value of an environment variable with references in place of its passwords.
func (c *Config) ConcealEnv(owner *Object, name string, value Text) Text {
	if s, constant := value.Constant(); constant && IsSecret(name, s) {
		return c.conceal(owner, name, s)
	}
	return c.concealEmbedded(owner, value)
}

// ConcealWords does the same for a command line.
func (c *Config) ConcealWords(owner *Object, words []Text) List {
	out := make(List, len(words))
	for i, word := range words {
		s, constant := word.Constant()
		if constant && i > 0 && flagAlone.MatchString(string(words[i-1])) && !plainValue.MatchString(s) && s[0] != '-' && s[0] != '$' {
			out[i] = c.conceal(owner, "password", s)
		} else {
			out[i] = c.concealEmbedded(owner, word)
		}
	}
	return out
}

func (c *Config) concealEmbedded(owner *Object, t Text) Text {
	if strings.Contains(string(t), "${secret.") { // nodes would take it for a reference, but not in a secret's value
		t = t.MapLiterals(func(s string) Text {
			if len(object.Text(s).Secrets()) == 0 {
				return Literal(s)
			}
			return c.conceal(owner, "text", s)
		})
	}
	var out strings.Builder
	done := 0
	for start, end := range literalPasswords(string(t)) {
		out.WriteString(string(t[done:start] + c.conceal(owner, "password", string(t[start:end]))))
		done = end
	}
	return Text(out.String()) + t[done:]
}

// Users declares the secret of an ingress's basic_auth block from lines USER:HASH, and returns its name.
// ok is false unless all hashes are bcrypt, because Berth would take another hash for the password itself.
func (c *Config) Users(ingress *Object, lines []string) (name Code, ok bool) {
	for _, line := range lines {
		if user, hash, _ := strings.Cut(line, ":"); !object.IsDataKey(user) || !bcryptHash.MatchString(hash) {
			return "", false
		}
	}
	if len(lines) == 0 {
		return "", false
	}
	x := c.Content(object.KindSecret, ingress.Namespace, ingress.Name+"-users")
	for _, line := range lines {
		user, hash, _ := strings.Cut(line, ":")
		x.PutBytes(user, []byte(hash), false)
	}
	return c.Place(x.Object).Ref("name"), true
}

var bcryptHash = regexp.MustCompile(`^\$2[aby]\$\d\d\$[./A-Za-z0-9]{53}$`)
