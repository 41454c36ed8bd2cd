package container

import (
	"strings"
	"testing"
)

func TestLoginFor(t *testing.T) {
	const web, nginx = "r.example:5000/shop/web:1", "docker.io/library/nginx:1"
	for _, c := range []struct {
		image      string
		registries []string
		want       int // the index of the login, or -1
	}{
		{web, []string{"r.example:5000\n"}, 0},
		{web, []string{"https://R.example:5000"}, 0},
		{web, []string{"r.example:5000/"}, 0},
		{web, []string{"r.example:5000/other"}, 0},
		{web, []string{"http://r.example:5000/v2/", "r.example:5000"}, 0},
		{web, []string{"r.example:5000/sho", "r.example:5000"}, 1},
		{web, []string{"r.example:5000", "r.example:5000/shop/web", "r.example:5000/shop"}, 1},
		{web, []string{"r.example", "other.example/r.example:5000", "https://", "\n"}, -1},
		{nginx, []string{"https://index.docker.io/v1/"}, 0},
	} {
		p := Pull{Ref: c.image}
		for _, registry := range c.registries {
			p.Logins = append(p.Logins, Auth{Username: registry, Registry: registry})
		}
		want := ""
		if c.want >= 0 {
			want = c.registries[c.want]
		}
		host, _, _ := strings.Cut(c.image, "/")
		if got, _ := p.LoginFor(host, host).For(host); got != want {
			t.Errorf("of %q, %s uses the login for %q instead of %q", c.registries, c.image, got, want)
		}
	}
}
