package inspect

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// WhyCmd is `berth why`.
type WhyCmd struct {
	cli.NamespaceFlags
	cli.JSONFlag
	Pod string `arg:"" complete:"pod" help:"Pod to explain. You can also name a deployment to explain its rollout and its autoscaling (deployment/web), a job (job/migrate), a volume (volume/db-0-data), an instance of a resource type (webapp/shop) or a revision (revision/shop-3)."`
}

// Run prints how the scheduler rates every node for the pod, or what a rollout waits for.
func (c *WhyCmd) Run(s *cli.Session) error {
	ref, err := lookup.ParseRef(s, c.Pod, c.NamespaceFlags, object.KindPod)
	if err != nil {
		return err
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	return c.why(s, cl, ref)
}

// why explains one object.
func (c *WhyCmd) why(s *cli.Session, cl *client.Client, ref object.Ref) error {
	if ref.Kind == object.KindRevision {
		return whyRevision(s, cl, ref, c.JSON)
	}
	around := surroundingsOf(s.Ctx, cl, object.EventNamespace(ref))
	explain := c.prepare(s, cl, around, ref)
	refused, err := showRefusals(s, cl, around, c.JSON, ref)
	switch {
	case err != nil:
		return err
	case explain != nil:
		return explain()
	case refused && !c.JSON:
		return nil
	}
	e := object.Errorf(object.CodeInvalid, ref, "berth why explains only pods, workloads that roll, jobs, volumes, revisions and instances of resource types")
	e.Hint = "For its state and events: berth describe " + ref.String()
	return e
}

// prepare starts the reads that the explanation of an object needs, and returns the function that prints it. It
// returns nil if the kind has no explanation.
func (c *WhyCmd) prepare(s *cli.Session, cl *client.Client, around surroundings, ref object.Ref) func() error {
	described := newRead(func() (view.Description, error) { return Describe(s.Ctx, s, cl, ref) })
	switch {
	case ref.Kind.Type() != "":
		return func() error { return c.whyInstance(s, cl, ref) }
	case ref.Kind == object.KindJob:
		described.start()
		return func() error { return whyJob(s, cl, around, described, c.JSON) }
	case ref.Kind == object.KindVolume:
		arg := lookup.VolumeArg{NamespaceFlags: cli.NamespaceFlags{Namespace: ref.Namespace}, Volume: ref.Name}
		volume := newRead(func() (*object.PersistentVolume, error) { return lookup.FindVolume(s, cl, arg) }).start()
		return func() error { return whyVolume(s, cl, volume, c.JSON) }
	case ref.Kind.Rolls() && c.JSON:
		return func() error { return printStatus(s, cl, ref) }
	case ref.Kind.Rolls():
		described.start()
		if ref.Kind == object.KindDeployment { // The pods of other kinds are often tied to their nodes, so drains do not matter.
			around.nodes.start()
		}
		return func() error { return whyRollout(s, cl, around, described) }
	case ref.Kind == object.KindPod:
		pod := newRead(func() (*object.Pod, error) { return client.Get[*object.Pod](s.Ctx, cl, ref) }).start()
		rating := newRead(func() (object.Explanation, error) { return cl.Why(s.Ctx, ref) }).start()
		return func() error { return c.whyPod(s, cl, around, ref, pod, rating) }
	}
	return nil
}

// whyPod prints what a pod waits for, and how the scheduler rates each node for it.
func (c *WhyCmd) whyPod(s *cli.Session, cl *client.Client, around surroundings, ref object.Ref, get read[*object.Pod], rating read[object.Explanation]) error {
	pod, err := get()
	if err != nil {
		return withPreemption(around, ref, err)
	}
	why, err := rating()
	if object.IsCode(err, object.CodeNotFound) { // older masters
		why, err = Explain(s.Ctx, cl, ref)
	}
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(why)
	}
	if pod.Status.Message != "" {
		fmt.Fprintf(s.Stdout, "%s is %s: %s\n\n", ref, view.PodStatus(pod), pod.Status.Message)
	}
	if text := repairAdvice(pod); text != "" {
		fmt.Fprintf(s.Stdout, "%s\n\n", text)
	}
	if text := lookup.AwaitedNode(s, cl, pod); text != "" {
		fmt.Fprintf(s.Stdout, "%s\n\n", text)
	}
	if text := pod.Unended(time.Now()); text != "" {
		fmt.Fprintf(s.Stdout, "%s\n\n", text)
	}
	for _, text := range disruptionsOf(s.Ctx, cl, around, pod) {
		fmt.Fprintf(s.Stdout, "%s\n\n", text)
	}
	return planview.Explanation(s.Stdout, &why, s.Style(s.Stdout))
}

// repairAdvice returns how to reach the volumes of the first pod that has some and keeps crashing, or "".
func repairAdvice(pods ...*object.Pod) string {
	for _, p := range pods {
		if p.Status.Reason == object.ReasonCrashLoop && len(p.Spec.Volumes) > 0 {
			return fmt.Sprintf("If a file on a volume is the cause, repair it with: berth run -it -n %s pod/%s -- sh", p.Namespace, p.Name)
		}
	}
	return ""
}

// whyVolume prints where a volume's data is, which pods use it, and what keeps others from it.
func whyVolume(s *cli.Session, cl *client.Client, volume read[*object.PersistentVolume], asJSON bool) error {
	x, err := volume()
	if err != nil {
		return err
	}
	if asJSON {
		return s.JSON(x)
	}
	users := newRead(func() (map[object.Ref][]*object.Pod, error) { return lookup.PodsByVolume(s, cl, x.Namespace) }).start()
	var node *object.Node
	if x.Spec.Node != "" {
		node, err = lookup.ReadableNode(s, cl, x.Spec.Node)
		if object.IsCode(err, object.CodeForbidden) {
			node = &object.Node{} // a team may not read nodes, so its condition is unknown
		} else if err != nil && !object.IsCode(err, object.CodeNotFound) {
			return err
		}
	}
	pods, err := users()
	if err != nil {
		return err
	}
	return view.VolumeWhy(s.Stdout, x, pods[x.Ref()], node, time.Now(), s.Style(s.Stdout))
}

// printStatus prints the status of an object as JSON.
func printStatus(s *cli.Session, cl *client.Client, ref object.Ref) error {
	o, err := cl.Get(s.Ctx, ref)
	if err != nil {
		return err
	}
	return s.JSON(o.StatusPtr())
}

// whyRollout prints what a rollout waits for, with the results of its checks, and the last decision of autoscaling.
func whyRollout(s *cli.Session, cl *client.Client, around surroundings, described read[view.Description]) error {
	d, err := described()
	w, ok := d.Object.(object.Workload)
	if !ok { // Other errors concern the pods, which only add detail and need more rights.
		return err
	}
	now, style := time.Now(), s.Style(s.Stdout)
	if err := view.RolloutWhy(s.Stdout, w, d.Pods, now, style); err != nil {
		return err
	}
	if text := repairAdvice(d.Pods...); text != "" {
		fmt.Fprintf(s.Stdout, "\n%s\n", text)
	}
	printDisruptions(s, cl, around, d.Pods)
	explain := func(pod object.Ref) (object.Explanation, error) { return cl.Why(s.Ctx, pod) }
	if node := monitor.SingleNode(w, slices.Values(d.Pods), explain); node != "" {
		fmt.Fprintf(s.Stdout, "\nAll of its pods are on %s and would fail with it, although another node could take some. To spread them, run: berth plan rebalance --out FILE, and then berth apply FILE\n", node)
	}
	if object.AutoscaleOf(w) == nil && object.HoldOf(w) == nil {
		return nil
	}
	fmt.Fprintln(s.Stdout)
	return view.Autoscaling(s.Stdout, w, d.Pods, now, style)
}

// Explain runs the scheduler locally on the current nodes and pods.
func Explain(ctx context.Context, cl *client.Client, ref object.Ref) (object.Explanation, error) {
	var objects []object.Object
	var index uint64
	for _, k := range []object.Kind{object.KindNode, object.KindTemplate, object.KindStack, object.KindRevision, object.KindPod} {
		page, err := cl.List(ctx, k, client.ListOptions{Rows: true})
		if err != nil {
			return object.Explanation{}, err
		}
		index = page.Index
		for _, o := range page.Items {
			objects = append(objects, o.Object)
		}
	}
	for _, o := range objects {
		if p, ok := o.(*object.Pod); !ok || p.Ref() != ref || len(p.Spec.Volumes) == 0 {
			continue // older masters do not know the kind
		}
		page, err := cl.List(ctx, object.KindVolume, client.ListOptions{})
		if err != nil {
			return object.Explanation{}, err
		}
		for _, o := range page.Items {
			objects = append(objects, o.Object)
		}
		break
	}
	return scheduler.New().Explain(state.Load(index, objects).Snapshot(), ref)
}

// whyJob prints the state of a job, and what its run waits for.
func whyJob(s *cli.Session, cl *client.Client, around surroundings, described read[view.Description], asJSON bool) error {
	d, err := described()
	if err != nil {
		return err
	}
	job, ok := d.Object.(*object.Job)
	if !ok {
		return object.Errorf(object.CodeInvalid, d.Object.Ref(), "is not a job")
	}
	if asJSON {
		return s.JSON(&job.Status)
	}
	if err := view.Job(s.Stdout, job, d.Pods, d.Now, s.Style(s.Stdout)); err != nil {
		return err
	}
	printDisruptions(s, cl, around, d.Pods)
	return nil
}
