package compose

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
)

// The restart policies of a pod.
const (
	restartAlways    = "always"
	restartOnFailure = "on_failure"
	restartNever     = "never"
)

const (
	// restartDelay stands for Docker's backoff, which is much shorter than Berth's.
	restartDelay = 10 * time.Second
	// restartTime is how long a program may keep restarting until the services that it needs are up.
	restartTime = 8 * time.Minute
)

// berthDeadlines has the default progress deadline of each kind.
var berthDeadlines = map[object.Kind]time.Duration{object.KindDeployment: 2 * time.Minute, object.KindDaemonSet: 2 * time.Minute, object.KindStatefulSet: 10 * time.Minute}

// restartPolicy returns the policy of a service, and its limit of attempts if it has one.
func (s *service) restartPolicy() (policy, limit string) {
	policy, limit, _ = strings.Cut(s.Get("restart").Text(), ":")
	if n := s.Get("deploy", "restart_policy"); n != nil || policy == "" && s.Get("deploy", "mode").Peek() == "global" {
		policy, limit = cmp.Or(n.Get("condition").Text(), "any"), n.Get("max_attempts").Text()
		n.Ignore("delay", "window") // Only Swarm reads them.
	}
	switch policy {
	case "always", "unless-stopped", "any":
		return restartAlways, ""
	case "on-failure":
		return restartOnFailure, strings.TrimLeft(onlyDigits(limit), "0")
	}
	return restartNever, ""
}

// restarts translates the restart policy.
func (p *pod) restarts() {
	o := p.object
	policy, limit := p.main.restartPolicy()
	switch {
	case o.Kind == object.KindJob:
		if policy != restartNever {
			o.Set("retries", draft.Code(cmp.Or(limit, "10")))
		}
		return
	case o.Kind == object.KindDaemonSet || len(p.members) > 1:
		policy = restartAlways
		for _, s := range p.members {
			if own, _ := s.restartPolicy(); own != restartAlways {
				p.Differs(p.block, cmp.Or(s.Get("restart"), s.Node), "%s restarts whenever it exits, because it is global or shares its network. If it is a one-off task, make it a job.", s.Key)
			}
		}
	case policy != restartAlways:
		p.block.Set("restart", draft.Text(policy)).Set("may_complete", draft.True)
		if limit != "" {
			p.Differs(p.block, cmp.Or(p.main.Get("deploy", "restart_policy"), p.main.Get("restart")), "Berth does not limit the number of restarts, so the container restarts until it exits with 0. To limit the attempts of a task, make it a job with retries.")
		}
	}
	if policy != restartNever && o.Kind != object.KindDaemonSet {
		p.block.Set("max_restart_delay", draft.Duration(restartDelay))
		o.In("update").Set("tolerate_restarts", draft.True)
		p.startTime = max(p.startTime, restartTime)
	}
}

// updates makes a container stop before its replacement starts, and gives that enough time.
func (p *pod) updates() {
	o := p.object
	if o.Kind == object.KindDeployment && p.scalable() {
		o.In("update").Set("surge", draft.Int(0)).Set("unavailable", draft.Int(1))
	} else if o.Kind == object.KindDeployment {
		o.In("update").Set("strategy", draft.Text("recreate"))
	}
	if deadline, ok := berthDeadlines[o.Kind]; ok && p.startTime >= deadline {
		o.In("update").Set("progress_deadline", draft.Duration(p.startTime.Truncate(time.Minute)+2*time.Minute))
	}
	for _, key := range []string{"update_config", "rollback_config"} {
		if n := p.main.Get("deploy", key); n != nil {
			p.Info(o.Block, n, "%s is left out: only Swarm reads it. Berth replaces pods as the update block says.", key)
		}
	}
}

// reportRestarts names the differences that no key of the project causes.
func (c *converter) reportRestarts() {
	message := "A container that restarts begins with the files of its image. Docker kept the files outside its volumes until the next update."
	if slices.ContainsFunc(c.services, func(s *service) bool { policy, _ := s.restartPolicy(); return policy != restartAlways }) {
		message += " Unlike docker compose up, an apply does not start an unchanged container again that has exited." +
			" A running one comes back after a reboot, whatever its restart policy."
	}
	c.Check(nil, c.root, "%s", message)
}
