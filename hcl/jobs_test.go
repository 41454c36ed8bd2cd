package hcl

import (
	"strings"
	"testing"
)

// Mistakes in jobs, schedules and daemon sets, with the words of other tools. Of each
// configuration all are found at once, each at its line; a line of want is "line fragment;
// fragment".
func TestMistakesInJobs(t *testing.T) {
	const pod = "\n  pod {\n    container \"c\" { image = \"tools:1\" }\n  }\n}\n"
	for _, test := range []struct{ name, src, want string }{
		{"kinds of Kubernetes", "cron_job \"a\" {\n}\nCronJob \"b\" {\n}\nDaemonSet \"c\" {\n}\n", `1 There is no kind "cron_job"; schedule = "03:00"
3 There is no kind "CronJob"; schedule = "03:00"
5 Did you mean "daemon_set"?`},
		{"a CronJob's fields", `job "report" {
  schedule                = "0 3 * * *"
  timeZone                = "UTC"
  concurrencyPolicy       = "Forbid"
  startingDeadlineSeconds = 600
  backoffLimit            = 2
  completions             = 3
  parallelism             = 3
  active_deadline_seconds = 60
  suspend                 = true` + pod, `3 Did you mean "time_zone"?
4 overlap; "skip"
5 missed = "1h"
6 retries
7 replicas
8 parallel
9 timeout = "10m"
10 manual = true`},
		{"a job of Nomad", `job "report" {
  type = "batch"
  periodic {
    cron = "0 3 * * *"
  }
  group "g" {
  }` + pod, `2 daemon_set
3 schedule = "0 3 * * *"; time_zone
6 A group is a pod here`},
		{"not in the pod", "job \"a\" {\n  image = \"x\"\n  restart = \"never\"\n  container \"c\" {\n  }" + pod, `2 It belongs in pod { container "NAME" { … } }
3 retries
4 It belongs in pod { … }`},
		{"a schedule and its time zone", "job \"a\" {\n  schedule  = \"0 15 4 * * 1\"\n  time_zone = \"Europe/Bärlin\"\n  missed    = \"10s\"" + pod, `2 has six fields; Did you mean "15 4 * * 1"?
3 There is no time zone "Europe/Bärlin"; Did you mean "Europe/Berlin"?
4 missed is 10s; it must be at least 1m`},
		{"a time zone alone", "job \"a\" {\n  time_zone = \"UTC\"\n  overlap   = \"queue\"" + pod, `2 Warning; the job has no schedule
3 Warning; the job has no schedule`},
		{"restart in a job", "job \"a\" {\n  pod {\n    restart = \"on_failure\"\n    container \"c\" { image = \"a\" }\n  }\n}\n", `3 Warning; retries = 3`},
		{"parallel without replicas", "job \"a\" {\n  parallel = 4" + pod, `2 Warning; replicas = 4`},
		{"count makes several jobs", "job \"a\" {\n  count = 3" + pod, ``},
		{"a daemon set", "daemon_set \"a\" {\n  replicas = 3\n  update {\n    maxUnavailable = 1\n    unavailable = 0\n    min_ready_time = \"5m\"\n  }" + pod, `2 on every node
4 unavailable
5 Update cannot make progress
6 min_ready_time (5m) must be shorter than progress_deadline (2m)`},
		{"nothing waits", "job \"migrate\" {" + pod + "deployment \"web\" {" + pod + "daemon_set \"log\" {\n  count = 2" + pod,
			`6 Warning; deployment.web runs the image of job.migrate and starts at the same time; depends_on = [job.migrate]
11 Warning; daemon_set.log runs the image of job.migrate`},
		{"it waits, directly, through another, or for the other", `job "migrate" {` + pod + "deployment \"web\" {\n  depends_on = [job.migrate]" + pod +
			"deployment \"worker\" {\n  depends_on = [deployment.web]" + pod + "job \"smoke\" {\n  depends_on = [deployment.worker]" + pod, ``},
		{"one of another image, and one by the clock, need not", "job \"a\" {\n  pod {\n    container \"c\" { image = \"tools:2\" }\n  }\n}\njob \"b\" {\n  schedule = \"@daily\"" + pod + "deployment \"web\" {" + pod, ``},
		{"it depends on a job by the clock", "job \"b\" {\n  schedule = \"@daily\"" + pod + "deployment \"web\" {\n  depends_on = [job.b]" + pod, `7 Warning; deployment.web depends on job.b, which does not run in an apply`},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, diags := Load(write(t, map[string]string{"main.hcl": test.src}), Options{})
			var want []string
			if test.want != "" {
				want = strings.Split(test.want, "\n")
			}
			if len(diags) != len(want) {
				t.Errorf("%d mistakes are found, not %d", len(diags), len(want))
			}
			for i, d := range diags {
				got := strings.TrimPrefix(show(d), "main.hcl:")
				if d.Severity == "warning" {
					got += " Warning"
				}
				if i >= len(want) {
					t.Errorf("unexpected: %s", got)
					continue
				}
				line, rest, _ := strings.Cut(want[i], " ")
				ok := strings.HasPrefix(got, line+":")
				for fragment := range strings.SplitSeq(rest, "; ") {
					ok = ok && strings.Contains(got, fragment)
				}
				if !ok {
					t.Errorf("got  %s\nwant %s", got, want[i])
				}
			}
		})
	}
}
