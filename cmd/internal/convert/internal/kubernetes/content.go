package kubernetes

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// content is a ConfigMap or Secret. It is filled last, when it is known how it is used.
type content struct {
	*draft.Content
	id
	at     *input.Node // its manifest, or its first use
	keys   []string
	values map[string][]byte // nil for a key whose value the input lacks
	absent bool              // the input does not have its keys, so uses add them
	open   bool              // it is absent, and used as a whole

	readByPods, forTLS, forRegistry bool
}

func (x *content) has(key string) bool { _, ok := x.values[key]; return ok }

func (x *content) add(key string, value []byte) {
	if !x.has(key) {
		x.keys = append(x.keys, key)
	}
	x.values[key] = value
}

func (c *converter) newContent(of id, at *input.Node) *content {
	kind := object.KindConfigMap
	if of.kind == "Secret" {
		kind = object.KindSecret
	}
	x := &content{Content: c.Content(kind, of.namespace, of.name), id: of, at: at, values: map[string][]byte{}}
	c.contents[of], c.inOrder = x, append(c.inOrder, x)
	c.Place(x.Object)
	return x
}

func (c *converter) declareContent(m *manifest) {
	x := c.newContent(m.id, m.Node)
	c.adopt(x.Object, m)
	x.Private = c.privacy.Has(m.Node)
	m.Ignore("type", "immutable")
	if m.Get("sops") != nil {
		x.absent = true
		for _, e := range slices.Concat(m.Get("data").Entries(), m.Get("stringData").Entries()) {
			x.add(e.Key, nil)
		}
		m.Ignore("sops", "data", "stringData")
		return
	}
	encoded, plain := m.Get("binaryData"), m.Get("data")
	if m.kind == "Secret" {
		encoded, plain = m.Get("data"), m.Get("stringData")
	}
	for _, e := range encoded.Entries() {
		value, err := base64.StdEncoding.DecodeString(strings.TrimSpace(e.Text()))
		if err != nil { // a placeholder, which becomes a variable without a value
			value = nil
		}
		x.add(e.Key, value)
	}
	for _, e := range plain.Entries() {
		x.add(e.Key, append([]byte{}, e.Text()...))
	}
}

// content returns the ConfigMap or Secret that a node names. One that the input lacks is declared with
// variables for its values, unless it is optional: then the result is nil.
func (c *converter) content(kind, namespace string, name *input.Node, optional bool) *content {
	of := id{kind, namespace, name.Text()}
	if x := c.contents[of]; x != nil || name == nil {
		return x
	}
	supplied, more := suppliedKeys(c.named[of])
	if optional && len(c.named[of]) == 0 {
		c.Info(nil, name, "The optional %s %s is not in the input, so it is left out.", kind, of.name)
		return nil
	}
	x := c.newContent(of, name)
	x.absent = len(supplied) == 0 || more
	for _, key := range supplied {
		x.add(key, nil)
	}
	return x
}

// suppliedKeys returns the keys of the secret that an operator would create. more says that it has other
// keys, which the input does not name.
func suppliedKeys(suppliers []*manifest) (keys []string, more bool) {
	for _, m := range suppliers {
		spec := m.Get("spec")
		if m.kind == "Certificate" {
			keys = append(keys, tlsCertificate, tlsKey)
		}
		entries := slices.Concat(spec.Get("encryptedData").Entries(), spec.Get("template", "data").Entries(), spec.Get("target", "template", "data").Entries())
		for _, e := range entries {
			keys = append(keys, e.Key)
		}
		template := spec.Get("target", "template")
		more = more || template.Get("templateFrom") != nil
		if len(entries) == 0 && template.Get("templateFrom") == nil || template.Get("mergePolicy").Peek() == "Merge" {
			more = more || spec.Get("dataFrom") != nil
			for _, d := range spec.Get("data").Items() {
				keys = append(keys, d.Get("secretKey").Peek())
			}
		}
	}
	return keys, more
}

// whole returns the reference to the content for a pod that reads all of its keys.
func (x *content) whole() draft.Code {
	x.readByPods, x.open = true, x.absent
	return x.Ref("name")
}

// use notes that a pod reads one key. It reports false if the key is optional and missing.
func (x *content) use(key string, optional bool) bool {
	if x == nil || optional && !x.has(key) && !x.absent {
		return false
	}
	if x.readByPods = true; !x.has(key) {
		x.add(key, nil)
	}
	return true
}

// The keys of Kubernetes' typed secrets.
const (
	tlsCertificate = "tls.crt"
	tlsKey         = "tls.key"
	dockerConfig   = ".dockerconfigjson"
)

// fill writes the data of a content.
func (c *converter) fill(x *content) {
	if x.forRegistry {
		x.addRegistryKeys()
	}
	renamed := map[string]string{}
	if x.forTLS {
		renamed = map[string]string{tlsCertificate: object.TLSCertificate, tlsKey: object.TLSKey}
		for _, key := range []string{tlsCertificate, tlsKey} {
			if value := x.values[key]; bytes.Contains(value, []byte("-----BEGIN ")) {
				x.add(key, value)
			} else { // it is missing, or a placeholder
				x.add(key, nil)
			}
		}
	}
	secret := x.kind == "Secret"
	for _, key := range x.keys {
		name := key
		if !x.readByPods && renamed[key] != "" {
			name = renamed[key]
		}
		switch text := string(x.values[key]); {
		case x.forRegistry && !x.readByPods && key == dockerConfig:
		case !secret && (draft.HasLiteralPassword(text) || draft.HasPrivateKey(text)):
			x.PutPrivate(name, x.values[key])
			c.Check(x.Block, x.at, "The key %s seems to have a password or private key, so its value is in %s. Plans show the values of config maps, so move it to a secret.", key, draft.SecretsFile)
		case x.values[key] != nil:
			x.PutBytes(name, x.values[key], false)
		default:
			x.Put(name, c.Ask(x.name+"_"+name, draft.String, secret, x.at, "the key %s of the %s %s, which the input does not have", key, x.kind, x.name).Ref())
		}
		if renamed[key] != "" {
			x.Put(renamed[key], x.Value(name))
		}
	}
	if x.open {
		v := c.Ask(x.name, draft.StringMap, secret, x.at, "the keys and values of the %s %s, which the input does not have", x.kind, x.name)
		if secret {
			x.Merge(v.Entries())
		} else {
			x.Merge(v.Ref())
		}
	}
}

// addRegistryKeys adds the keys of a registry_secret, from Docker's configuration if it has one registry.
func (x *content) addRegistryKeys() {
	var config struct {
		Auths map[string]struct{ Username, Password, Auth string }
	}
	if json.Unmarshal(x.values[dockerConfig], &config) != nil || len(config.Auths) != 1 {
		x.add(object.RegistryUsername, nil)
		x.add(object.RegistryPassword, nil)
		x.add(object.RegistryHost, nil)
		return
	}
	host := slices.Collect(maps.Keys(config.Auths))[0]
	login := config.Auths[host]
	if pair, err := base64.StdEncoding.DecodeString(login.Auth); err == nil && len(pair) > 0 {
		login.Username, login.Password, _ = strings.Cut(string(pair), ":")
	}
	host, _, _ = strings.Cut(strings.TrimPrefix(strings.TrimPrefix(host, "https://"), "http://"), "/")
	x.add(object.RegistryUsername, []byte(login.Username))
	x.add(object.RegistryPassword, []byte(login.Password))
	x.add(object.RegistryHost, []byte(strings.TrimPrefix(host, "index.")))
}
