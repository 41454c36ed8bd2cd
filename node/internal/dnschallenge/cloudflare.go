package dnschallenge

import (
	"context"
	"fmt"
	"net/http"

	"github.com/libdns/cloudflare"
	"github.com/libdns/libdns"
)

type cloudflareAPI struct{ cloudflare.Provider }

func newCloudflare(token string, client *http.Client) *cloudflareAPI {
	return &cloudflareAPI{cloudflare.Provider{APIToken: token, HTTPClient: client}}
}

// add first deletes what an interrupted attempt has left, because Cloudflare refuses an identical record.
func (p *cloudflareAPI) add(ctx context.Context, r record) error {
	err := p.remove(ctx, r)
	if err == nil {
		_, err = p.AppendRecords(ctx, plain(r.zone), r.forLibdns())
	}
	if err != nil {
		return fmt.Errorf("the request to Cloudflare has failed: %w; the token needs the permissions Zone Read and DNS Edit for this zone", err)
	}
	return nil
}

func (p *cloudflareAPI) remove(ctx context.Context, r record) error {
	_, err := p.DeleteRecords(ctx, plain(r.zone), r.forLibdns())
	return err
}

func (r record) forLibdns() []libdns.Record {
	return []libdns.Record{libdns.TXT{Name: libdns.RelativeName(r.name, r.zone), TTL: recordTTL, Text: r.text}}
}
