package compose

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// envFile is a file that env_file names. Its passwords become a secret, and the rest a config map.
type envFile struct {
	at     *input.Node
	path   string
	values *input.Node // nil if the file is missing

	translated    bool
	plain, secret *draft.Content
}

func (c *converter) readEnvFiles(s *service) error {
	for _, n := range s.Get("env_file").Items() {
		name, raw, optional := n.Get("path").Text(), n.Get("format").OneOf("raw"), n.Get("required").False()
		f := c.envFiles[path.Clean(name)]
		if f == nil {
			f = &envFile{at: n, path: name}
			if info, err := os.Stat(under(c.Dir, name)); err == nil && info.Mode().IsRegular() {
				if f.values, err = c.readEnvFile(under(c.Dir, name), raw); err != nil {
					return err
				}
				c.addScope(f.values)
			}
			c.envFiles[path.Clean(name)] = f
		}
		if f.values == nil && optional {
			c.Info(nil, n, "The optional file %s does not exist, so it is left out.", name)
		} else {
			s.envFiles = append(s.envFiles, f)
		}
	}
	return nil
}

// variableOf returns the name of the variable that a line of an env_file sets.
func (c *converter) variableOf(e *input.Node) string {
	if set := c.envNodes[e.Key]; set != nil && set.File == e.File && set.Peek() == e.Peek() { // .env is also the env_file
		return e.Key
	}
	return scoped(e)
}

// addScope makes the lines of an env_file variables, to which its later lines can refer.
func (c *converter) addScope(file *input.Node) {
	var own []*input.Node
	for _, e := range file.Entries() {
		if name := c.variableOf(e); name != e.Key {
			c.env[name], c.envNodes[name], own = e.Peek(), e, append(own, e)
		}
	}
	c.findReferences(own)
}

func (c *converter) translateEnvFile(f *envFile) {
	if f.translated {
		return
	}
	f.translated = true
	c.CheckStrings(nil, f.values)
	name := strings.TrimSuffix(draft.Name(c.publicName(path.Base(f.path), "env")), "-env")
	if name != "env" {
		name += "-env"
	}
	content := func(x **draft.Content, kind object.Kind) *draft.Content {
		if *x == nil {
			*x = c.Content(kind, c.Namespace, name)
			c.Place((*x).Object)
		}
		return *x
	}
	if f.values == nil {
		content(&f.secret, object.KindSecret).Merge(c.Ask(name, draft.StringMap, true, f.at, "the variables of the file %s, which does not exist", f.path).Entries())
	}
	for _, e := range f.values.Entries() {
		value := e.Peek()
		c.checkDockerNames(e, e.Key, value)
		switch use := (part{name: c.variableOf(e)}); {
		case !object.IsDataKey(e.Key):
			c.Lost(nil, e, "The name of this variable cannot be a key of a config map. Add it to env.")
		case c.variables[use.name] != nil || c.derived(use) != nil || value != "" && (c.isPrivateVariable(use.name) || isSecret(e.Key, value, true)):
			if code, secret := c.code(use, e, draft.String); secret {
				content(&f.secret, object.KindSecret).Put(e.Key, code)
			} else {
				content(&f.plain, object.KindConfigMap).Put(e.Key, code)
			}
		default:
			content(&f.plain, object.KindConfigMap).Put(e.Key, draft.Literal(value))
		}
	}
}

func (p *pod) environment(s *service) {
	for _, f := range s.envFiles {
		p.translateEnvFile(f)
		for _, x := range []*draft.Content{f.plain, f.secret} {
			if x != nil {
				s.block.Add("env_from", "").Set(string(x.Kind), x.Ref("name"))
			}
		}
	}
	gateway := p.hostGateway(s)
	var env draft.Map
	var unset []*input.Node
	for _, e := range s.Get("environment").Entries() {
		if _, set := p.lookup(e.Key); e.Is(input.Null) && !set {
			unset = append(unset, e)
			continue
		} else if e.Is(input.Null) { // it passes a variable of the project on
			p.templates[e] = template{{name: e.Key}}
		}
		value := p.ConcealEnv(p.object, e.Key, p.secretText(e, p.object))
		env = append(env, draft.Pair{Key: e.Key, Value: p.hide(e, s.Key+"_"+e.Key, p.replaceAddresses(value, gateway))})
	}
	s.block.Set("env", env)
	if len(unset) > 0 {
		const shown = 3
		names := keysOf(unset[:min(len(unset), shown)], ", ")
		if len(unset) > shown {
			names += " and others"
		}
		p.Info(s.block, unset[0], "Variables without a value in .env stay unset: %s.", names)
	}
}

// hostGateway returns the name that extra_hosts gives to Docker's host, if it does.
func (p *pod) hostGateway(s *service) (name string) {
	hosts := s.Get("extra_hosts")
	for _, n := range append(hosts.Items(), hosts.Entries()...) {
		host, address, _ := strings.Cut(strings.Replace(n.Peek(), ":", "=", 1), "=")
		if n.Key != "" {
			host, address = n.Key, cmp.Or(n.Items()...).Peek()
		}
		if address != "host-gateway" {
			p.Lost(s.block, n, "The extra host %s is not translated. Add it to the DNS servers of the nodes.", host)
			continue
		}
		name = host
		p.Differs(s.block, n, "%s does not resolve in Berth. In env, it is replaced by the address of the pod's node.", host)
		n.Done()
	}
	return name
}

var addressOrHost = regexp.MustCompile(`[\w.-]+`)

// replaceAddresses replaces the fixed addresses of services, and the name of Docker's host.
func (p *pod) replaceAddresses(value draft.Text, gateway string) draft.Text {
	if gateway == "" && len(p.addresses) == 0 {
		return value
	}
	return value.MapLiterals(func(s string) draft.Text {
		return draft.Text(addressOrHost.ReplaceAllStringFunc(string(draft.Literal(s)), func(word string) string {
			switch target := p.addresses[word]; {
			case word == gateway:
				return string(draft.Insert("self.node_address"))
			case target == p:
				return string(draft.Insert("self.address"))
			case target != nil && target.service != nil:
				return string(draft.Insert(target.service.Ref("address")))
			}
			return word
		}))
	})
}
