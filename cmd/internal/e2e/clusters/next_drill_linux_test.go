package clusters

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// cdnConfig redirects everything to HTTPS, accepts any certificate of the origin, and sends no cookie. Like Cloudflare, it
// passes on a visitor's X-Forwarded-Host.
const cdnConfig = `global
  maxconn 1000

listen cdn
  mode http
  retries 0
  timeout connect 5s
  timeout client 1m
  timeout server 1m
  bind :80
  bind :443 ssl crt /etc/haproxy/edge.pem
  http-request redirect scheme https unless { ssl_fc }
  http-request del-header Cookie
  http-request set-header X-Forwarded-Proto https
  http-response set-header Visitor %%[src]
  option forwardfor
  server origin %s:443 ssl verify none sni req.hdr(host)
`

const (
	checkoutURL   = "https://" + shopHost + "/checkout"
	checkoutRoute = `export const GET = ({ headers }) => new Response(headers.get("x-real-ip") + " " + headers.get("x-forwarded-host"), { status: 200 });`
)

// TestNextDrill runs a Next.js site behind a CDN from its first apply, and then without it.
//
//tier:drill 23m
func TestNextDrill(t *testing.T) {
	shareMachine(t)
	s := startNodeSite(t, "next")
	s.startCDN()
	s.run(0, "mkdir app/checkout; echo '"+checkoutRoute+"' >app/checkout/route.js")
	s.initialize("Next.js", "--with", "notification")
	s.run(0, "echo "+tutorialSecrets["notification_url"]+" | berth secret set notification_url")
	s.workstation.WriteFile(frameworkDirectory+"/network.hcl", fmt.Sprintf("network \"cluster\" {\ntrusted_proxies = [%q]\nproxy_headers = \"client\"\n}\n", s.Balancer.Address()))
	s.goLive()
	s.run(0, "curl -fsS -o /dev/null --resolve "+shopHost+":443:"+s.Machines[0].Address()+" "+shopURL)
	s.checkVisitorBehindCDN()

	t.Log("a release renames an asset and breaks one page")
	s.browser.open("/")
	s.losesNoAsset(func() {
		s.run(0, `sed -i 's/<p>/<p className="edited">/' app/hydrated.js; sed -i s/200/500/ app/checkout/route.js; `+applyNow, siteAnswers)
		s.awaitCheckoutAlarm()
		s.run(0, "berth rollback --auto-approve")
	})
	s.run(2, "berth status", "GET /checkout has failed with status 500")
	noError(t, s.Client.Get(checkoutURL).Err)
	s.workstation.Await("berth -C " + frameworkDirectory + " status")
	s.run(0, "sed -i s/500/200/ app/checkout/route.js; "+applyNow+" --skip-steps --reason 'The checkout is repaired'")

	t.Log("without the CDN, which drops cookies, a visitor stays logged in through a good release and a bad one")
	s.pointDomainTo(s.Machines[0].Address())
	s.Client.HTTP.CloseIdleConnections()
	s.browser = s.openBrowser()
	s.browser.open("/")
	s.browser.sees("Hello,")
	s.browser.fill("username", visitorName)
	s.browser.submit("username", greeting)
	s.releaseEdit("app/page.js")
	s.losesNoRequest(func() {
		s.releaseBroken("Dockerfile", `$a CMD HOSTNAME=127.0.0.1 exec node server.js`, "listens on 127.0.0.1:3000")
	})
}

func (s *frameworkSite) startCDN() {
	edge := selfSigned(s.t, shopHost, time.Hour)
	s.Balancer.WriteFile("/etc/haproxy/edge.pem", edge.Chain+edge.Key)
	s.Balancer.WriteFile("/etc/haproxy/haproxy.cfg", fmt.Sprintf(cdnConfig, s.Machines[0].Address()))
	s.Balancer.Run("systemctl restart haproxy")
	s.pointDomainTo(s.Balancer.Address())
	s.Client.HTTP.Transport.(*http.Transport).TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(edge.Chain))

	// Let's Encrypt follows a redirect to port 443. Pebble is outside the lab, so the lab's client does that for it.
	following := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if response, err := s.Client.HTTP.Get("http://" + shopHost + r.URL.Path); err == nil {
			defer response.Body.Close()
			w.WriteHeader(response.StatusCode)
			_, _ = io.Copy(w, response.Body)
		}
	}))
	s.t.Cleanup(following.Close)
	s.ca.targets.Store(&[]string{following.Listener.Addr().String()})
}

func (s *frameworkSite) checkVisitorBehindCDN() {
	request, err := http.NewRequest(http.MethodGet, checkoutURL, nil)
	noError(s.t, err)
	request.Header = http.Header{"X-Forwarded-For": {"192.0.2.66"}, "X-Forwarded-Host": {"other.example"}}
	response, err := s.Client.HTTP.Do(request)
	noError(s.t, err)
	defer response.Body.Close()
	got, _ := io.ReadAll(response.Body)
	if want := response.Header.Get("Visitor") + " " + shopHost; string(got) != want {
		s.t.Errorf("the application sees %q, want %q", got, want)
	}
}

// awaitCheckoutAlarm sends far fewer than 5% of the site's requests. Berth restarts first, and must still know that the
// path has worked.
func (s *frameworkSite) awaitCheckoutAlarm() {
	s.Machines[0].Run("systemctl restart berth-master; systemctl restart berth-node")
	began := time.Now()
	buyers := s.Record(10*time.Second, func() lab.Result { return s.Client.Get(checkoutURL) })
	m := s.pager.await(began, "(?s)Critical: ingress.web .*"+shopHost+".*status 500")
	buyers.Stop()
	s.t.Logf("The message came after %s.", m.at.Sub(began))
	if strings.Contains(m.body, "checkout") {
		s.t.Error("the message has a path that a visitor has chosen")
	}
}
