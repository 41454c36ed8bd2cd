package api_test

import (
	"encoding"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

func grant(name, to, may string, namespaces ...string) *object.Grant {
	return &object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: name}, Spec: object.GrantSpec{To: []string{to}, May: may, Namespaces: namespaces}}
}

// team fills a namespace with an object of every kind. All are called name, and the word is in
// every other field that takes a text.
func (w *world) team(namespace, name, word string) {
	w.t.Helper()
	ref := func(k object.Kind) object.Ref { return object.Ref{Kind: k, Namespace: namespace, Name: name} }
	c := object.Changeset{Author: word, Reason: word}
	made := map[object.Kind]object.Object{}
	for _, k := range object.Kinds() {
		o := k.New()
		fill(reflect.ValueOf(o.SpecPtr()).Elem(), word, nil)
		if s := o.StatusPtr(); s != nil {
			fill(reflect.ValueOf(s).Elem(), word, nil)
		}
		m := o.Head()
		m.Name, m.Labels, m.Annotations = name, map[string]string{word: word}, map[string]string{word: word}
		if k.Namespaced {
			m.Namespace = namespace
		}
		if k.Declared {
			m.Stack = name
		}
		made[k.Kind] = o
	}
	made[object.KindNamespace].Head().Name = namespace
	made[object.KindResource].Head().Kind = object.InstanceKind("webapp")
	made[object.KindPod].(*object.Pod).Spec = object.PodSpec{Template: name, Node: "n1"}
	made[object.KindGrant].(*object.Grant).Spec = object.GrantSpec{To: []string{"staff-" + namespace}, May: object.MayGrant, Namespaces: []string{namespace}}
	made[object.KindEvent].(*object.Event).Spec.About = ref(object.KindPod)
	made[object.KindContent].(*object.Content).Spec.Of = ref(object.KindSecret)
	made[object.KindToken].(*object.Token).Spec.Namespace = namespace
	made[object.KindPod].(*object.Pod).Status.Phase = object.PodPending
	made[object.KindNode].(*object.Node).Status.Condition = object.NodeLost // nothing is asked there
	rev := made[object.KindRevision].(*object.Revision)
	rev.Spec.Stack, rev.Name = name, name+"-1"
	rev.Spec.Changes = []object.RevisionChange{{Op: object.OpCreate, Ref: ref(object.KindConfigMap), Wave: 1, After: object.Any{Object: made[object.KindConfigMap]}}}
	for _, k := range object.Kinds() {
		if o := made[k.Kind]; k.Namespaced || slices.Contains([]object.Kind{object.KindNamespace, object.KindStack, object.KindRevision, object.KindGrant, object.KindToken}, k.Kind) || (namespace == "pay") != (k.Kind == object.KindUptime || k.Kind == object.KindResourceType) { // outages and types are for all who have a grant
			c.Create(o)
		}
	}
	about := *made[object.KindEvent].(*object.Event) // one about a revision is in no team's namespace
	about.Namespace, about.Name, about.Spec.About = object.DefaultNamespace, name+"-1", rev.Ref()
	c.Create(&about)
	w.propose(c)
}

var textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()

// fill puts a word into all texts of a value.
func fill(v reflect.Value, word string, above []reflect.Type) {
	if v.Type().Implements(textMarshaler) || reflect.PointerTo(v.Type()).Implements(textMarshaler) || slices.Contains(above, v.Type()) {
		return
	}
	above = append(above[:len(above):len(above)], v.Type())
	switch v.Kind() {
	case reflect.String:
		if v.SetString(word); v.Type() == reflect.TypeFor[object.Value]() {
			v.SetString(strconv.Quote(word))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), word, above)
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0), word, above)
		}
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, word, nil)
		fill(value, word, above)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[object.Any]() {
			return
		}
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() {
				fill(v.Field(i), word, above)
			}
		}
	}
}

// twoTeams are shop, in which kim may do everything, and pay. What belongs to pay is called zebra
// and has okapi in all its fields; that of shop is called apple and has pear.
func twoTeams(t *testing.T) *world {
	w := newWorld(t, "m1")
	w.team("shop", "apple", "pear")
	w.team("pay", "zebra", "okapi")
	w.write(grant("kim", "kim", object.MayGrant, "shop"))
	return w
}

// asker sends requests over one connection, and returns all that the answer says.
func (w *world) asker(id *pki.Identity) func(method, path, body string) (int, string) {
	tr := &http.Transport{TLSClientConfig: id.ClientTLS(pki.RoleMaster, "")}
	w.t.Cleanup(tr.CloseIdleConnections)
	return func(method, path, body string) (int, string) { return w.send(tr, method, path, body) }
}

// send returns the status, headers and body of an answer.
func (w *world) send(tr http.RoundTripper, method, path, body string, header ...string) (int, string) {
	w.t.Helper()
	r, err := http.NewRequestWithContext(w.t.Context(), method, "https://"+w.addrs[0]+path, strings.NewReader(body))
	if err != nil {
		w.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set(object.FormatHeader, "2")
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	resp, err := tr.RoundTrip(r)
	if err != nil {
		w.t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		w.t.Fatal(err)
	}
	var all strings.Builder
	_ = resp.Header.Write(&all) // to memory
	return resp.StatusCode, all.String() + string(b)
}

var farAway = time.Date(2500, 1, 1, 0, 0, 0, 0, time.UTC)

// TestNoRouteTellsOfAnotherTeam asks every route as kim, of one team, as bob, who has no grant, and
// as an administrator, who has to see the words that the others may not.
func TestNoRouteTellsOfAnotherTeam(t *testing.T) {
	w := twoTeams(t)
	seen := 0
	for who, foreign := range map[string][]string{"admin": nil, "kim": {"zebra", "okapi"}, "bob": {"zebra", "okapi", "apple", "pear"}} {
		role := "user"
		if who == "admin" {
			role = "admin"
		}
		ask := w.asker(w.identity(who, role))
		// The audit trail comes first, because it repeats the names in the caller's own refused requests.
		routes := w.servers["m1"].Routes()
		trail := slices.IndexFunc(routes, func(r api.Route) bool { return r.Path == "/v1/audit" })
		for _, r := range slices.Concat(routes[trail:], routes[:trail]) {
			if r.Path == "/v1/watch" || r.Public { // watches have tests of their own
				continue
			}
			for _, at := range []struct{ ns, name string }{{"pay", "zebra"}, {"pay", "zebr"}, {"shop", "appl"}, {"shop", "apple"}, {"shop", "zebra"}} {
				path := strings.NewReplacer("{namespace}", at.ns, "{name}", at.name, "{snapshot}", "s").Replace(r.Path)
				if r.Method != http.MethodGet && (who == "admin" || at.ns == "shop") { // what kim may write is there
					continue
				}
				before := w.shared.store.Snapshot().Index()
				status, said := ask(r.Method, path, "{}")
				if who == "admin" {
					if strings.Contains(said, "okapi") {
						seen++
					}
					continue
				}
				for _, word := range foreign {
					if word != at.name && strings.Contains(strings.ReplaceAll(said, at.name, ""), word) {
						t.Errorf("%s %s reveals to %s %s: %d %.600s", r.Method, path, who, word, status, said)
					}
				}
				if now := w.shared.store.Snapshot().Index(); now != before {
					t.Errorf("%s %s by %s was written: %d %.600s", r.Method, path, who, status, said)
				}
				if denied := status == http.StatusForbidden || status == http.StatusUnauthorized; !r.Users && !denied {
					t.Errorf("%s %s is open to %s: %d", r.Method, path, who, status)
				}
				if !strings.Contains(path, "{") && path == r.Path {
					break // the same for all
				}
			}
		}
	}
	if seen < 2*len(object.Kinds()) {
		t.Errorf("an administrator sees the other team's words in %d answers only: what is looked for is not there", seen)
	}
}
