package dnschallenge

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
)

type cloudflareRecord struct {
	ID      string `json:"id"`
	Type    string `json:"type"`
	Name    string `json:"name"`
	Content string `json:"content"`
}

// fakeCloudflare has the zone shop.example, and answers in the envelope of Cloudflare's API v4.
type fakeCloudflare struct{ records []cloudflareRecord }

func (f *fakeCloudflare) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if result, failure := f.serve(r); failure != "" {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"success":false,"errors":[{"code":1,"message":%q}]}`, failure)
	} else {
		fmt.Fprintf(w, `{"success":true,"result":%s}`, result)
	}
	return w.Result(), nil
}

func (f *fakeCloudflare) serve(r *http.Request) (result []byte, failure string) {
	name := r.URL.Query().Get("name")
	switch {
	case r.Header.Get("Authorization") != "Bearer right":
		return nil, "Invalid access token"
	case r.URL.Path == "/client/v4/zones" && name == "shop.example":
		return []byte(`[{"id":"z","name":"shop.example"}]`), ""
	case !strings.HasPrefix(r.URL.Path, "/client/v4/zones/z/dns_records"):
		return []byte("[]"), ""
	case r.Method == http.MethodGet:
		result, _ = json.Marshal(slices.DeleteFunc(slices.Clone(f.records), func(x cloudflareRecord) bool { return x.Name != name }))
	case r.Method == http.MethodPost:
		added := cloudflareRecord{ID: "new"}
		_ = json.NewDecoder(r.Body).Decode(&added)
		added.Name += ".shop.example"
		if slices.Contains(f.records, added) {
			return nil, "An identical record already exists."
		}
		f.records = append(f.records, added)
		result, _ = json.Marshal(added)
	default:
		id := path.Base(r.URL.Path)
		f.records = slices.DeleteFunc(f.records, func(x cloudflareRecord) bool { return x.ID == id })
		result = fmt.Appendf(nil, `{"id":%q}`, id)
	}
	return result, ""
}

func TestCloudflareKeepsOtherRecords(t *testing.T) {
	other := cloudflareRecord{"old", "TXT", "_acme-challenge.shop.example", `"other"`}
	api := &fakeCloudflare{records: []cloudflareRecord{other}}
	client := &http.Client{Transport: api}
	r := record{"shop.example.", "_acme-challenge.shop.example.", "proof"}
	for range 2 { // the first attempt is interrupted
		err := newCloudflare("right", client).add(t.Context(), r)
		if err != nil || !slices.Equal(api.records, []cloudflareRecord{other, {"new", "TXT", other.Name, `"proof"`}}) {
			t.Fatalf("the zone has %v: %v", api.records, err)
		}
	}
	if err := newCloudflare("right", client).remove(t.Context(), r); err != nil || !slices.Equal(api.records, []cloudflareRecord{other}) {
		t.Errorf("the zone has %v: %v", api.records, err)
	}
	text := fmt.Sprint(newCloudflare("mistyped", client).add(t.Context(), r))
	if !strings.Contains(text, "Invalid access token") || strings.Contains(text, "mistyped") {
		t.Errorf("a wrong token gives: %s", text)
	}
}
