package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

func document(version, kind, name, rest string) string {
	return fmt.Sprintf("---\n{apiVersion: %s, kind: %s, metadata: {name: %s}, %s}\n", version, kind, name, rest)
}

// workloadDocument returns a workload whose pods have the label app: NAME, and the others.
func workloadDocument(kind, name, spec, labels, pod string) string {
	version := "apps/v1"
	if kind == "Job" {
		version = "batch/v1"
	}
	pod = cmp.Or(pod, "containers: [{name: main, image: main}]")
	return document(version, kind, name, fmt.Sprintf("spec: {template: {metadata: {labels: {app: %s, %s}}, spec: {%s}}, %s}", name, labels, pod, spec))
}

// convertWithNotes converts manifests to a valid configuration. Each of the notes must match a kind and a
// part of a message, as in "lost: no request", in the order of the report.
func convertWithNotes(t *testing.T, manifests string, notes []string) *hcl.Configuration {
	t.Helper()
	r := convert(t, project(t, file("all.yaml", manifests)))
	r.Notes = slices.DeleteFunc(r.Notes, func(n Note) bool { // every workload has these
		return n.Kind == "info" && (n.Path == "kind" || strings.Contains(n.Message, "termination-log"))
	})
	if !slices.EqualFunc(r.Notes, notes, func(n Note, want string) bool {
		kind, part, _ := strings.Cut(want, ": ")
		return string(n.Kind) == kind && strings.Contains(n.Message, part)
	}) {
		t.Errorf("the notes are %v, want %q", r.Notes, notes)
	}
	return load(t, r)
}

func TestAutoscalers(t *testing.T) {
	const (
		main     = "{name: main, image: main, resources: {requests: {cpu: 200m, memory: 100Mi}}}"
		other    = "{name: other, image: other, resources: {requests: {cpu: 800m}}}"
		mounting = "volumes: [{name: v, persistentVolumeClaim: {claimName: v}}], " +
			"containers: [{name: main, image: main, resources: {limits: {cpu: 1}}, volumeMounts: [{name: v, mountPath: /v, readOnly: %t}]}]"
		cpu       = "{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 60}}}"
		container = "metrics: [{type: ContainerResource, containerResource: {name: cpu, container: main, target: {type: Utilization, averageUtilization: 50}}}]"
		fixed     = "lost: the number of pods is fixed"
	)
	for _, c := range []struct {
		name, version, scaler, spec, pod, want string
		notes                                  []string
	}{
		{name: "default", want: "1-5 80% 0% 5m"},
		{name: "v1", version: "v1", scaler: "minReplicas: 2, targetCPUUtilizationPercentage: 150", want: "2-5 150% 0% 5m"},
		{name: "v2beta1", version: "v2beta1", want: "1-5 60% 50% 5m", notes: []string{"info: 50Mi"},
			scaler: "metrics: [{type: Resource, resource: {name: cpu, targetAverageUtilization: 60}}, {type: Resource, resource: {name: memory, targetAverageValue: 50Mi}}]"},
		{name: "lower of two targets", version: "v2beta2", want: "1-5 25% 0% 5m", notes: []string{"info: 50m"},
			scaler: "metrics: [{type: Resource, resource: {name: cpu, target: {type: AverageValue, averageValue: 50m}}}, " + cpu + "]"},
		{name: "target out of range", scaler: "metrics: [{type: Resource, resource: {name: cpu, target: {averageValue: 50}}}]", want: "1", notes: []string{fixed, "lost: from 1% to"}},
		{name: "only container", scaler: container, want: "1-5 50% 0% 5m"},
		{name: "one of two containers", scaler: container, pod: "containers: [" + main + ", " + other + "]", want: "1", notes: []string{fixed, "lost: whole pods"}},
		{name: "large init container", pod: "containers: [" + main + "], initContainers: [" + other + "]", want: "1-5 20% 0% 5m", notes: []string{"info: init container"}},
		{name: "sidecar without request", pod: "containers: [" + main + "], initContainers: [{name: s, image: s, restartPolicy: Always}]", want: "1-5 80% 0% 5m", notes: []string{"lost: no cpu request"}},
		{name: "no request", spec: "replicas: 9", pod: "containers: [{name: main, image: main}]", want: "5", notes: []string{fixed, "lost: no cpu request"}},
		{name: "scale to zero", scaler: "minReplicas: 0, metrics: [" + cpu + ", {type: Pods, pods: {metric: {name: jobs}}}]", want: "1-5 60% 0% 5m", notes: []string{"lost: prometheus block", "lost: min is 1"}},
		{name: "suspended", spec: "replicas: 0", want: "0", notes: []string{"check: suspends"}},
		{name: "min above max", scaler: "minReplicas: 6", want: "1", notes: []string{"lost: maxReplicas must be"}},
		{name: "no window", scaler: "behavior: {scaleDown: {stabilizationWindowSeconds: 0, policies: [{type: Percent, value: 100, periodSeconds: 15}]}}", want: "1-5 80% 0% 0s"},
		{name: "never down", scaler: "behavior: {scaleDown: {selectPolicy: Disabled}}", want: "1-5 80% 0% 744h", notes: []string{"lost: 31 days"}},
		{name: "slowly up", scaler: "behavior: {scaleUp: {stabilizationWindowSeconds: 60, tolerance: 0.05, policies: [{type: Pods, value: 1, periodSeconds: 60}]}}",
			want: "1-5 80% 0% 5m", notes: []string{"lost: warm_up", "lost: policies for scaling up", "lost: tolerance"}},
		{name: "writer of an unknown claim", pod: fmt.Sprintf(mounting, false), want: "1", notes: []string{"lost: ReadWriteMany", "check: size"}},
		{name: "one of several writers", scaler: "minReplicas: 2", pod: fmt.Sprintf(mounting, false), want: "2-5 80% 0% 5m", notes: []string{"check: size"}},
		{name: "reader", pod: fmt.Sprintf(mounting, true), want: "1-5 80% 0% 5m", notes: []string{"check: size"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := convertWithNotes(t, workloadDocument("Deployment", "web", c.spec, "", cmp.Or(c.pod, "containers: ["+main+"]"))+
				document("autoscaling/"+cmp.Or(c.version, "v2"), "HorizontalPodAutoscaler", "web", "spec: {scaleTargetRef: {kind: Deployment, name: web}, maxReplicas: 5, "+c.scaler+"}"), c.notes)
			spec := objects[*object.Deployment](cfg)[0].Spec
			got := fmt.Sprint(spec.Replicas)
			if a := spec.Autoscale; a != nil {
				got = fmt.Sprintf("%d-%d %s %s %s", a.Min, a.Max, a.CPU, a.Memory, a.ScaleDownAfter)
			}
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestAutoscalersThatAreLeftOut(t *testing.T) {
	scaler := func(name, kind, target string) string {
		return document("autoscaling/v1", "HorizontalPodAutoscaler", name, fmt.Sprintf("spec: {scaleTargetRef: {kind: %s, name: %s}, maxReplicas: 5}", kind, target))
	}
	annotated := strings.Replace(scaler("a", "Deployment", "web"), "{name: a}", "{name: a, annotations: {autoscaling.alpha.kubernetes.io/metrics: '[{}]'}}", 1)
	cfg := convertWithNotes(t, workloadDocument("Deployment", "web", "", "", "containers: [{name: main, image: main, resources: {requests: {cpu: 1}}}]")+
		workloadDocument("DaemonSet", "agent", "", "", "")+annotated+scaler("b", "Deployment", "web")+scaler("c", "Rollout", "web")+scaler("d", "DaemonSet", "agent"),
		[]string{"lost: is fixed", "lost: autoscaling/v2", "lost: the same workload", "lost: no workload", "info: cannot scale a DaemonSet"})
	if a := objects[*object.Deployment](cfg)[0].Spec.Autoscale; a != nil {
		t.Errorf("an autoscaler with metrics in an annotation got the default target: %+v", a)
	}
}

func TestDisruptionBudgets(t *testing.T) {
	workloads := workloadDocument("Deployment", "a", "replicas: 6", "tier: front", "") + workloadDocument("Deployment", "b", "replicas: 3", "tier: front", "") +
		workloadDocument("DaemonSet", "agent", "", "", "") + workloadDocument("Job", "once", "", "", "")
	budget := func(name, spec string) string {
		return document("policy/v1", "PodDisruptionBudget", name, "spec: {"+spec+"}")
	}
	const a, front = ", selector: {matchLabels: {app: a}}", ", selector: {matchLabels: {tier: front}}"
	for _, c := range []struct {
		name, budgets, want string
		notes               []string
	}{
		{"none unavailable", budget("x", "maxUnavailable: 0"+front), "a max 0, b max 0", nil},
		{"percentage", budget("x", "minAvailable: 50%"+a), "a min 50%", nil},
		{"expressions", budget("x", "minAvailable: 1, selector: {matchExpressions: [{key: tier, operator: Exists}, {key: app, operator: NotIn, values: [a]}]}"), "b min 1", nil},
		{"shared minimum", budget("x", "minAvailable: 4"+front), "a min 3, b min 2", []string{"check: share"}},
		{"shared maximum", budget("x", "maxUnavailable: 1"+front), "a max 1, b max 1", []string{"lost: each of them"}},
		{"empty selector", budget("x", "minAvailable: 50%, selector: {}"), "a min 50%, b min 50%", []string{"check: each of them", "check: does not protect"}},
		{"empty selector in v1beta1", strings.Replace(budget("x", "minAvailable: 1, selector: {}"), "/v1", "/v1beta1", 1), "", []string{"check: no workload"}},
		{"no selector", budget("x", "minAvailable: 1"), "", []string{"check: no workload"}},
		{"selector without matchLabels", budget("x", "minAvailable: 1, selector: {app: a}"), "", []string{"check: no workload"}},
		{"other namespace", budget("x, namespace: other", "minAvailable: 1, selector: {}") + document("v1", "ConfigMap", "c, namespace: default", "data: {a: b}"), "", []string{"check: no workload"}},
		{"daemon set", budget("x", "minAvailable: 1, selector: {matchLabels: {app: agent}}"), "", []string{"check: does not protect"}},
		{"job", budget("x", "maxUnavailable: 0, selector: {matchLabels: {app: once}}"), "", []string{"lost: does not protect"}},
		{"two budgets", budget("x", "minAvailable: 1"+a) + budget("z", "minAvailable: 2"+a), "a min 1", []string{"lost: already"}},
		{"both limits", budget("x", "minAvailable: 1, maxUnavailable: 1"+a), "", []string{"lost: either"}},
		{"invalid limit", budget("x", "minAvailable: 120%"+a), "", []string{"lost: either"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, d := range objects[*object.Deployment](convertWithNotes(t, workloads+c.budgets, c.notes)) {
				if b := d.Spec.Budget; b != nil && b.MinAvailable != nil {
					got = append(got, d.Name+" min "+b.MinAvailable.String())
				} else if b != nil {
					got = append(got, d.Name+" max "+b.MaxUnavailable.String())
				}
			}
			if slices.Sort(got); strings.Join(got, ", ") != c.want {
				t.Errorf("got %q, want %s", got, c.want)
			}
		})
	}
}

func TestPriorityClasses(t *testing.T) {
	const preempts, leftOut = "check: max_priority", "info: left out"
	for _, c := range []struct {
		name, class, pod string
		priority         int
		preempt          bool
		notes            []string
	}{
		{"class", "value: 7", "priorityClassName: x", 7, true, []string{preempts, leftOut}},
		{"class that never preempts", "value: 7, preemptionPolicy: Never", "priorityClassName: x", 7, false, []string{leftOut}},
		{"default class", "value: 7, globalDefault: true", "", 7, true, []string{preempts, leftOut}},
		{"negative class", "value: -1", "priorityClassName: x", 0, false, []string{"lost: negative", leftOut}},
		{"export", "value: 7", "priorityClassName: z, priority: 9, preemptionPolicy: Never", 9, false, []string{leftOut}},
		{"export without a class", "value: 7", "priority: 0, preemptionPolicy: PreemptLowerPriority", 0, false, []string{leftOut}},
		{"unknown class", "value: 7", "priorityClassName: z", 0, false, []string{"check: not in the input", leftOut}},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := convertWithNotes(t, workloadDocument("Deployment", "web", "", "", "containers: [{name: main, image: main}], "+c.pod)+
				document("scheduling.k8s.io/v1", "PriorityClass", "x", c.class), c.notes)
			if pod := objects[*object.Deployment](cfg)[0].Spec.Pod; pod.Priority != c.priority || pod.Preempt != c.preempt {
				t.Errorf("the priority is %d, and preempt is %t", pod.Priority, pod.Preempt)
			}
		})
	}
}
