package object

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Autoscale lets the leading master choose the number of pods of a workload. Each target and each active
// schedule asks for a number, and the highest one wins.
type Autoscale struct {
	Min               int              `json:"min" hcl:"min" default:"1" doc:"Minimum number of pods. It may be 0 only if all targets are Prometheus queries or schedules."`
	Max               int              `json:"max" hcl:"max,required" doc:"Maximum number of pods."`
	CPU               Utilization      `json:"cpu,omitzero" hcl:"cpu" type:"percentage" doc:"Target for the average CPU usage of the pods, as a percentage of their CPU request, such as \"70%\"."`
	Memory            Utilization      `json:"memory,omitzero" hcl:"memory" type:"percentage" doc:"Target for the average memory usage of the pods, as a percentage of their memory request."`
	RequestsPerSecond int              `json:"requests_per_second,omitempty" hcl:"requests_per_second" doc:"Target for the HTTP requests per second that each pod receives through ingresses."`
	Queries           []QueryTarget    `json:"prometheus,omitempty" hcl:"prometheus,block" doc:"Scales by the result of a Prometheus query, such as the length of a queue."`
	Schedules         []ScheduledScale `json:"schedules,omitempty" hcl:"schedule,block" doc:"Raises the minimum at certain times."`
	ScaleDownAfter    Duration         `json:"scale_down_after" hcl:"scale_down_after" default:"5m" doc:"Stabilization window: pods are removed only after fewer would have been enough for this long."`
	WarmUp            Duration         `json:"warm_up" hcl:"warm_up" default:"30s" doc:"For this long after a pod has become ready, its usage counts at most as much as the average of the older pods."`
}

// QueryTarget asks for one pod for each PerPod of a query's result.
type QueryTarget struct {
	Name     string           `json:"name" hcl:"name,label" doc:"Name of the target."`
	PerPod   int              `json:"per_pod" hcl:"per_pod,required" doc:"How much of the result one pod handles. The query has to return the total for all pods."`
	Interval Duration         `json:"interval" hcl:"interval" default:"10s" doc:"Time between two queries."`
	Source   PrometheusSource `json:"source" hcl:",remain"`
}

// ScheduledScale is a minimum for recurring periods.
type ScheduledScale struct {
	Name     string   `json:"name" hcl:"name,label" doc:"Name of the schedule."`
	Start    string   `json:"start" hcl:"start,required" doc:"When each period begins: daily (\"08:00\"), weekly (\"mon 08:00\"), or a five-field cron expression."`
	Duration Duration `json:"duration" hcl:"duration,required" doc:"Length of each period."`
	TimeZone string   `json:"time_zone,omitempty" hcl:"time_zone" doc:"Time zone of start, such as \"Europe/Berlin\". Default: UTC."`
	Min      int      `json:"min" hcl:"min,required" doc:"Minimum number of pods during a period."`
}

// Starts returns the times at which the periods begin.
func (s *ScheduledScale) Starts() (Schedule, error) {
	return ParseSchedule([]string{s.Start}, cmp.Or(s.TimeZone, "UTC"))
}

// Utilization is a percentage of a request. It may exceed 100.
type Utilization int

const maxUtilization = 10_000

// String returns the text form, such as "70%".
func (u Utilization) String() string { return strconv.Itoa(int(u)) + "%" }

// MarshalText implements encoding.TextMarshaler.
func (u Utilization) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. "0%" stands for no target.
func (u *Utilization) UnmarshalText(b []byte) error {
	text, ok := strings.CutSuffix(strings.TrimSpace(string(b)), "%")
	n, err := strconv.Atoi(text)
	if !ok || err != nil || n < 0 || n > maxUtilization {
		return fmt.Errorf("%q is not a whole percentage of the request up to %d%%; write, for example, \"70%%\"", excerpt(string(b)), maxUtilization)
	}
	*u = Utilization(n)
	return nil
}

// MeasuresPods reports whether a target needs running pods.
func (a *Autoscale) MeasuresPods() bool { return a.CPU > 0 || a.Memory > 0 || a.RequestsPerSecond > 0 }

// Limit returns the number within the bounds that is nearest to n.
func (a *Autoscale) Limit(n int) int { return min(max(n, a.Min), a.Max) }

// Limits of an autoscale block.
const (
	maxScaleRules = 20
	maxScaleTime  = Duration(31 * 24 * time.Hour)
)

func (a *Autoscale) check(c *checker, at *step) {
	switch {
	case a.Max < 1 || a.Max > maxPods:
		c.fail(at.to("max"), "Invalid maximum", "max is %d, but it must be from 1 to %d.", a.Max, maxPods)
	case a.Min > a.Max:
		c.fail(at.to("min"), "Minimum above maximum", "min is %d, and max is only %d. Lower min or raise max.", a.Min, a.Max)
	case a.Min == 0 && a.MeasuresPods():
		c.fail(at.to("min"), "Minimum of zero", "Without a pod there is no CPU usage, memory usage or request rate to measure, so the workload would never start again. Set min to 1 or more.")
	}
	switch rules := len(a.Queries) + len(a.Schedules); {
	case rules == 0 && !a.MeasuresPods():
		c.fail(at, "No target", "Add at least one of cpu, memory, requests_per_second, a prometheus block or a schedule block, for example cpu = %q. A target of 0 counts as none.", "70%")
	case rules > maxScaleRules:
		c.fail(at, "Too many rules", "There are %d prometheus and schedule blocks, and the limit is %d.", rules, maxScaleRules)
	}
	c.scaleTime(a.ScaleDownAfter, 0, at.to("scale_down_after"))
	c.scaleTime(a.WarmUp, 0, at.to("warm_up"))
	for i := range a.Schedules {
		if s := &a.Schedules[i]; s.Min > a.Max {
			c.fail((&step{up: at, name: "schedule", label: s.Name, key: true}).to("min"), "Minimum above maximum", "min is %d, and max is only %d. Lower min or raise max.", s.Min, a.Max)
		}
	}
}

func (c *checker) scaleTime(d Duration, least time.Duration, at *step) {
	if d.D() < least || d > maxScaleTime {
		c.fail(at, "Invalid duration", "%s is %s, but it must be from %s to %s.", at.name, d, Duration(least), maxScaleTime)
	}
}

func (q *QueryTarget) advice(field string) string {
	if field == "per_pod" {
		return "For a smaller target, multiply the query."
	}
	return ""
}

func (q *QueryTarget) check(c *checker, at *step) {
	c.scaleTime(q.Interval, time.Second, at.to("interval"))
}

func (s *ScheduledScale) check(c *checker, at *step) {
	c.scaleTime(s.Duration, time.Minute, at.to("duration"))
	c.scheduleIn("start", s.Start, s.TimeZone, at)
	if s.Start == "" {
		c.fail(at.to("start"), "Invalid schedule", "start is empty. Write, for example, \"08:00\".")
	}
}

// checkRequests refuses a target that is a percentage of a request which the pods do not have.
func (a *Autoscale) checkRequests(c *checker, at *step, t *PodTemplate) {
	if a == nil || c.isUnknownBelow("pod") {
		return
	}
	cpu, memory := t.Asks()
	const detail = "The target is a percentage of the pod's %[1]s request, but no container has one. Add resources { %[1]s = %[2]q } to a container."
	if a.CPU > 0 && cpu == 0 {
		c.fail(at.to("autoscale").to("cpu"), "Target without a request", detail, "cpu", "250m")
	}
	if a.Memory > 0 && memory == 0 {
		c.fail(at.to("autoscale").to("memory"), "Target without a request", detail, "memory", "128Mi")
	}
}

// isUnknownBelow reports whether a value in a block of the specification is not known yet.
func (c *checker) isUnknownBelow(block string) bool {
	for _, path := range c.unknown {
		if strings.HasPrefix(path, block) {
			return true
		}
	}
	return false
}
