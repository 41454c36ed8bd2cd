package draft

import (
	"regexp"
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
	// embedded matches passwords inside a text: in a URL, a connection string or a command line. Its last
	// group that matches is the password.
	embedded  = regexp.MustCompile(`(?i)://[^/\s:@]*:([^/\s@$][^/\s@]*)@|\w:([^/\s@$][^\s@]*)@tcp\(|(?:^|\s)` + secretFlag + `(?:=|\s+)["']?([^\s"'$;&|<>(` + "`" + `-][^\s"';&|]*)|\b(?:password|pwd)=([^\s"'$;&]+)`)
	flagAlone = regexp.MustCompile(`(?i)^` + secretFlag + `$`)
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
	return strings.ContainsAny(text, "@=-") && embedded.MatchString(text)
}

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
	if !HasPassword(string(t)) {
		return t
	}
	var out strings.Builder
	done := 0
	for _, m := range embedded.FindAllStringSubmatchIndex(string(t), -1) {
		start, end := max(m[2], m[4], m[6], m[8]), max(m[3], m[5], m[7], m[9])
		if password := string(t[start:end]); !strings.Contains(password, "\x00") && !plainValue.MatchString(password) {
			out.WriteString(string(t[done:start] + c.conceal(owner, "password", password)))
			done = end
		}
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
