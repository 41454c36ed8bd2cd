package clusters

import (
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const (
	releaseRounds = 3
	roundTrip     = 50 * time.Millisecond
)

// TestReleaseSpeed releases edits of the Django site from a distant workstation with Docker. Berth runs the site on one
// server, and Docker Compose on another one like it.
func TestReleaseSpeed(t *testing.T) {
	if os.Getenv("RELEASE_SPEED") == "" {
		t.Skip("make bench runs it")
	}
	s := releaseBench{startFrameworkSiteOn(t, lab.Options{Machines: 2, Debian: 13, Packages: "docker.io,docker-cli,docker-buildx,docker-compose"})}
	s.publishPostgreSQL()
	s.publishImage(djangoBase, djangoArchive(t))
	s.generateIn(djangoBase, "django")
	s.workstation.PreferCPU() // the builders of both systems get the same share
	for _, m := range []*lab.Machine{s.workstation.Machine, s.Machines[1]} {
		s.startDocker(m, false)
		m.Run("docker pull -q " + djangoBase)
	}
	s.Machines[1].Run("usermod -aG docker ops")
	s.run(0, "cp -r . ../peer")
	s.initialize("Django", "--with", "postgresql")
	s.run(0, applyNow+"; berth wait ingress/web", "with docker")

	s.workstation.WithDelay(roundTrip, func() {
		s.measureIdleCheck() // before the first visitor
		s.checkFirstVisitor()
		s.measureLogins()
		s.measureReleases()
	})
	s.measureExport(false)
	s.measureExport(true)
}

type releaseBench struct{ *frameworkSite }

func (s releaseBench) startDocker(m *lab.Machine, containerdStore bool) {
	m.WriteFile("/etc/docker/daemon.json", fmt.Sprintf(`{"features": {"containerd-snapshotter": %t}}`, containerdStore))
	m.Run("systemctl restart docker")
}

func (s releaseBench) seconds(script string) float64 {
	began := time.Now()
	s.run(0, script)
	return time.Since(began).Seconds()
}

// medians measures some things in turn, after a round that warms their caches.
func medians(measures ...func() float64) (results []float64) {
	samples := make([][]float64, len(measures))
	for range 1 + releaseRounds {
		for i, measure := range measures {
			samples[i] = append(samples[i], measure())
		}
	}
	for _, all := range samples {
		results = append(results, slices.Sorted(slices.Values(all[1:]))[releaseRounds/2])
	}
	return results
}

func (s releaseBench) report(what string, seconds, goal float64) {
	s.t.Logf("Result: %s: %.2f s (goal: %.2f s)", what, seconds, goal)
	if seconds > goal {
		s.t.Error("the goal is missed")
	}
}

func editFrontPage(text string) string { return "sed -i '1c " + text + "' " + frontTemplate + "; " }

func (s releaseBench) measureIdleCheck() {
	times := medians(
		func() float64 { return s.seconds(editFrontPage(rand.Text()) + applyNow) },
		func() float64 { return s.seconds(editFrontPage(rand.Text()) + applyNow + " --skip-steps") })
	s.report("the check of a site without visitors", times[0]-times[1], 5)
}

// checkFirstVisitor expects that the short check reverts a release whose errors a visitor has seen during it.
func (s releaseBench) checkFirstVisitor() {
	s.run(0, `echo 'urlpatterns += [path("broken", lambda request: 1 / 0)]' >>shop/urls.py`)
	apply := s.start("apply --auto-approve --full") // a folded log omits states that last less than three seconds
	if !apply.RunsUntil(func() bool { return strings.Contains(apply.Output(), "0 of 2 passed") }) {
		s.t.Fatalf("the apply has ended without a check:\n%s", apply.Output())
	}
	visits := s.Record(time.Second/2, func() lab.Result { return s.Client.Get("https://" + shopHost + "/broken") })
	apply.Wait()
	visits.Stop()
	s.contains(apply.Output(), "was reverted")
	s.run(0, "sed -i '$d' shop/urls.py")
}

func (s releaseBench) measureLogins() {
	times := medians(
		func() float64 { return s.seconds("berth get pods") },
		func() float64 { return s.seconds("ssh ops@n1 true") })
	s.report("a second berth get pods, beside ssh HOST true", times[0], times[1])
}

// composeSite has the migration and the health check that berth init writes. It has no proxy, so it runs one container
// where Berth rolls two pods.
const composeSite = `
x-app: &app
  image: shop
  pull_policy: never
  volumes: [media:/app/media]
  environment: {SECRET_KEY: key, ALLOWED_HOSTS: "*", FORWARDED_ALLOW_IPS: "*", DATABASE_URL: "postgresql://postgres@db/postgres"}
services:
  db:
    image: postgres:18-trixie
    user: postgres
    command: sh -ec 'initdb -E UTF8 /tmp/db; echo host all all all trust >>/tmp/db/pg_hba.conf; exec postgres -D /tmp/db -h "*" -k /tmp'
    healthcheck: {test: [CMD, pg_isready, -h, 127.0.0.1], start_period: 1m, start_interval: 250ms}
  migrate:
    <<: *app
    build: .
    command: python3 manage.py migrate
    depends_on: {db: {condition: service_healthy}}
  web:
    <<: *app
    ports: ["80:8000"]
    depends_on: {migrate: {condition: service_completed_successfully}}
    healthcheck:
      test: [CMD, python3, -c, "from urllib.request import *; urlopen(Request('http://localhost:8000/', headers={'X-Forwarded-Proto': 'https'}))"]
      start_period: 1m
      start_interval: 250ms
volumes: {media: {}}
`

func (s releaseBench) measureReleases() {
	const up = "DOCKER_HOST=ssh://ops@n2 docker compose up --build --wait"
	s.workstation.WriteFile("peer/compose.yaml", composeSite)
	// Docker's manual recommends shared connections.
	s.workstation.Run(`printf 'ControlMaster auto\nControlPath /tmp/compose-%%C\nControlPersist 10m\n' >>~/.ssh/hosts/n2`)
	s.run(0, "cd ../peer; echo SECURE_SSL_REDIRECT = False >>shop/settings.py; "+up)

	var own, peer lab.Results
	times := medians(
		func() float64 { return s.timeRelease(&own, shopURL, ".", applyNow+" --skip-steps") },
		func() float64 { return s.timeRelease(&peer, "http://"+s.Machines[1].Address(), "../peer", up) })
	s.t.Logf("Result: a release with Compose: %.2f s, and %d of %d requests have failed", times[1], len(peer.Failed()), len(peer))
	s.report(fmt.Sprintf("a release with Berth, in which %d of %d requests have failed", len(own.Failed()), len(own)), times[0], 1.5*times[1])
	if failed := own.Failed(); len(failed) > 0 {
		s.t.Error(failed)
	}
}

// timeRelease returns the seconds from an edit until the command has returned and a client gets only the new text. It adds
// the requests of that time to all.
func (s releaseBench) timeRelease(all *lab.Results, url, dir, command string) float64 {
	text := rand.Text()
	visits := s.Record(time.Second/5, func() lab.Result { return s.Client.Get(url) })
	began := time.Now()
	took := s.seconds("cd " + dir + "; " + editFrontPage(text) + command)
	s.AwaitHealthy(visits)
	results := visits.Stop()
	for _, r := range results {
		if !strings.Contains(r.Body, text) {
			took = max(took, r.End.Sub(began).Seconds())
		}
	}
	*all = append(*all, slices.DeleteFunc(results, func(r lab.Result) bool { return r.Start.Sub(began).Seconds() > took })...)
	return took
}

// largeImage has no pods, so that an apply consists of the build and what Berth adds to it.
const largeImage = `
berth { stack = "large" }
image "large" { context = "." }

deployment "large" {
  replicas = 0

  pod {
    container "app" { image = image.large.ref }
  }
}`

func (s releaseBench) measureExport(containerdStore bool) {
	const edit = "cd ../large; date +%N >text; "
	s.startDocker(s.workstation.Machine, containerdStore)
	s.workstation.WriteFile("base/Dockerfile", "FROM scratch\nCOPY data /\n")
	s.workstation.WriteFile("large/Dockerfile", "FROM localhost/base\nCOPY text /\n")
	s.workstation.WriteFile("large/main.hcl", largeImage)
	s.run(0, "head -c 500MB /dev/urandom >../base/data; docker build -qt localhost/base ../base; "+edit+applyNow+"; sync")
	times := medians(
		func() float64 { return s.seconds(edit + applyNow) },
		func() float64 { return s.seconds(edit + "docker build -qt large .") },
		func() float64 { return s.seconds("docker save large | wc -c") })
	what := fmt.Sprintf("added to a build of 500 MB whose docker save takes %.2f s (containerd's store: %t)", times[2], containerdStore)
	s.report(what, times[0]-times[1], max(3, times[2]/4))
}
