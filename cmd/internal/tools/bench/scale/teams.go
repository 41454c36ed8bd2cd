package scale

import (
	"fmt"
	"strings"
)

// The pods of one team. With its pod of the platform's daemon set, a team requests 7.2 of a node's 8 cores.
const (
	frontPods, apiPods, workerPods, databasePods = 4, 6, 10, 3

	teamPods = frontPods + apiPods + workerPods + databasePods
	nodeCPU  = 8000
)

const preempts = "priority = 100\npreempt = true\n"

// writeTenant writes a stack that has a namespace of its own.
func (c *cluster) writeTenant(name, text string) error {
	head := fmt.Sprintf("berth {\n  stack     = %q\n  namespace = %[1]q\n}\n\n", name)
	return c.Write(name+"/main.hcl", head+hclBlock("namespace", name, "max_priority = 100", "quota { pods = 1000 }")+text)
}

// networkPolicy isolates an application, and admits one peer.
func networkPolicy(app, peer string) string {
	return hclBlock("network_policy", app, fmt.Sprintf("selector = { app = %q }", app), "ingress {", "from { "+peer+" }", "}")
}

// teamStack has three tiers with services and network policies, an ingress, and workers of the lowest priority.
func teamStack(name string) string {
	const budget = "disruption_budget { max_unavailable = 1 }"
	apart := func(app string) string { return fmt.Sprintf("avoid { labels = { app = %q } }\n", app) }
	return strings.Join([]string{
		hclBlock("deployment", "front", budget, "autoscale {", fmt.Sprint("min = ", frontPods), fmt.Sprint("max = ", 3*frontPods), `cpu = "80%"`, "}",
			sizedPod("front", 1, "500m", readinessProbe, preempts+apart("front")+`spread { over = "zone" }`)),
		hclBlock("deployment", "api", budget, fmt.Sprint("replicas = ", apiPods), sizedPod("api", 1, "300m", readinessProbe, "priority = 50")),
		hclBlock("deployment", "worker", fmt.Sprint("replicas = ", workerPods), sizedPod("worker", 1, "200m", readinessProbe, "")),
		hclBlock("stateful_set", "database", budget, fmt.Sprint("replicas = ", databasePods), `start = "together"`,
			sizedPod("database", 1, "400m", readinessProbe+`mount "d" { path = "/d" }`, preempts+apart("database")+`volume "d" { size = "1Gi" }`)),
		hclBlock("ingress", "front", fmt.Sprintf("host = %q", name+".example"), `path "/" { service = service.front.name }`),
		service("front"), networkPolicy("front", "nodes = true"),
		service("api"), networkPolicy("api", `selector = { app = "front" }`),
		service("database"), networkPolicy("database", `selector = { app = "api" }`),
	}, "")
}

// platformStack has a pod on each node.
func platformStack() string {
	return hclBlock("daemon_set", "agent", sizedPod("agent", 1, "200m", readinessProbe, preempts))
}
