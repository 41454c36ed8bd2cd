package simulation

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// TestCases runs the scenarios in testdata/*.txtar against all invariants, on fast and on slow nodes.
// Unlike a seed, such a case stays the same when the generator changes. Each line is one of:
//
//	apply STACK DIR [pause]  plan and apply the files below DIR, and wait until the cluster is at rest
//	begin STACK DIR [pause]  the same without waiting
//	target STACK DIR OBJECT  apply with --target, and wait
//	all STACK=DIR... [&]     plan and apply several stacks together, and wait
//	plan-all STACK=DIR...    only make that plan
//	rollback STACK NUMBER [&] with &, without waiting
//	forget STACK OBJECT      release an object, as berth state rm does
//	scale WORKLOAD REPLICAS  a deployment by its name, or stateful_set/default/db
//	save OPERATION OBJECT    make a plan of an operation: drain node/n1
//	move VOLUME NODE [CLASS] [&]  the node - stands for none
//	plan STACK DIR           make a plan of the files below DIR
//	saved                    apply the saved plan
//	refused TEXT             the masters refuse the saved plan with the text
//	fails STACK DIR TEXT     planning the files below DIR fails with the text
//	abort STACK              abort its rollout, or that of deployment/default/web, and wait
//	guarded COMMAND...       the plan of the command is refused, because a workload would start without its data
//	logged TEXT              the last step, such as a plan that is refused, contains the text
//	backup                   start a backup of all volumes
//	load PODS                set the load of all autoscaled workloads
//	snapshot
//	restore STACK... [&]
//	lose NODE                cut a node off from the masters
//	return NODE
//	lag NODE DURATION        the node sees no changes for that long, and soon is not ready
//	replace NODE             destroy a node with its disk, remove it, and join a new one with its name
//	reinstall NODE           the node returns with a blank disk, and was not removed
//	decide VOLUME [--empty]  run berth backup restore for a volume whose data is missing
//	crash WORKLOAD NUMBER    that many of its pods begin to crash
//	down [IMAGE]             from now on, new pods of this image crash, as if they lacked a database
//	with [FLAG...]           the following plans have --stop-first or --skip-steps
//	parallelism NUMBER       the following plans have that --parallelism
//	runs WORKLOAD IMAGE NUMBER  the machines run that many working pods of it, and none with another image
//	import IMAGE BUILD [NAMESPACE]
//	built WORKLOAD [BUILD]   its pods run that import of their image, or else the image from the registry
//	one-off WORKLOAD         start a command with berth run that does not end, and wait
//	one-offs NUMBER          that many of those are running
//	tasks NUMBER             the machines have started the image task:1, which exits with 0, that often
//	slow NODE                pods take 10 s longer to start there
//	pulls DURATION           nodes take that long to get images ahead of their pods
//	registry [IMAGE REASON]  from now on, it refuses those pulls of the image
//	released NODE            the node cannot pull ahead
//	primary SET POD          the program moves the role to the pod
//	counted NUMBER NAME      something has happened that often, such as a handover
//	cancel VOLUME            cancel its move
//	crawl                    pods take 45 s to start, and jobs take minutes
//	serves SERVICE NUMBER    from now on, at least that many pods receive its traffic; without arguments, any number
//	wait DURATION
//	await TEXT               wait until the description of the cluster contains the text
//	rest                     wait until the cluster is at rest
//	shows TEXT               the outcome, warnings, broken references, or unplaced, preempted or blocked pods of the last plan contain the text
//	omits TEXT               they do not contain it
//	held STACK               the newest revision of the stack reports no deviation from its plan
//	deviated STACK TEXT      it reports one with the text
//	missed STACK             it reports fewer ready pods than planned
//	starts NUMBER            the last plan starts that many pods
//	is TEXT                  the description of the cluster contains the text
//	lacks TEXT               it does not contain it
//	exists OBJECT            the cluster has the object: service/default/db
//	address ADDRESS SERVICE  only that service has the address
//
//tier:long
func TestCases(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(paths) == 0 {
		t.Fatal("no cases found: ", err)
	}
	pool := newPool(t)
	for i, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txtar"), func(t *testing.T) {
			t.Parallel()
			m := <-pool
			defer func() { pool <- m }()
			archive, err := txtar.ParseFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for run, startTime := range slices.Compact(slices.Clone(startTimes)) {
				d := newDice(0, 0, 1)
				s := script{actor: actor{world: newWorld(m, uint64(i*len(startTimes)+run+1)<<16, d), dice: d, allowsUnplaced: true}, archive: archive}
				for _, n := range s.nodes {
					n.startTime = startTime
				}
				if s.run(); s.failure != nil {
					t.Fatalf("with pods that start in %s:\n%s", startTime, s.report())
				}
			}
		})
	}
}

// script runs one case.
type script struct {
	actor
	archive *txtar.Archive
	last    *proposal
}

func (s *script) run() {
	for line := range strings.Lines(string(s.archive.Comment)) {
		if words := strings.Fields(line); len(words) > 0 && words[0][0] != '#' && s.failure == nil {
			s.require(strings.TrimSpace(line), s.do(words[0], words[1:]))
		}
	}
	if s.failure == nil {
		s.finish()
	}
}

func (s *script) do(command string, args []string) error {
	s.waits = command != "begin" && !slices.Contains(args, "&")
	args = slices.DeleteFunc(args, func(arg string) bool { return arg == "&" })
	text := strings.Join(args, " ")
	switch command {
	case "apply", "begin":
		return s.apply(s.planFiles(command+" "+text, args[0], s.filesIn(args[1]), strings.Join(args[2:], "")))
	case "target":
		return s.apply(s.planFiles("target "+text, args[0], s.filesIn(args[1]), "", args[2]))
	case "all", "plan-all":
		texts := map[string]files{}
		for _, arg := range args {
			stack, dir, _ := strings.Cut(arg, "=")
			texts[stack] = s.filesIn(dir)
		}
		p := s.planTogether(command+" "+text, texts)
		if command == "all" {
			return s.apply(p)
		}
		s.saved = append(s.saved, p)
	case "import":
		return s.importImage(strings.Join(args[2:], ""), args[0], args[1])
	case "built":
		return s.runsBuild(func(r object.Ref) bool { return r.Name == args[0] }, strings.Join(args[1:], ""))
	case "rollback":
		number, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		return s.apply(s.plan("rollback "+text, fixed(plan.Request{Revision: &plan.Revision{Stack: args[0], Number: number}})))
	case "forget":
		ref, err := object.ParseRef(args[1])
		if err != nil {
			return err
		}
		return s.apply(s.plan("state rm "+text, fixed(plan.Request{Ownership: &plan.Desired{Stack: args[0], Cause: "rm", Removals: []plan.Removal{{Ref: ref}}}})))
	case "scale":
		replicas, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		on, err := object.ParseRef(args[0])
		if err != nil {
			on = object.Ref{Kind: object.KindDeployment, Namespace: "default", Name: args[0]}
		}
		o := &object.Operation{Name: object.OperationScale, On: []object.Ref{on}, Replicas: []int{replicas}}
		return s.apply(s.plan("scale "+text, fixed(plan.Request{Operation: o})))
	case "save":
		on, err := object.ParseRef(args[1])
		if err != nil {
			return err
		}
		s.last = s.plan("plan "+text, fixed(plan.Request{Operation: &object.Operation{Name: args[0], On: []object.Ref{on}}}))
		s.saved = append(s.saved, s.last)
	case "move":
		on := []object.Ref{{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: args[0]}}
		to := strings.TrimPrefix(args[1], "-")
		s.commit(s.plan("volume move "+text, fixed(plan.Request{Operation: &object.Operation{Name: object.OperationMove, On: on, To: to, Class: strings.Join(args[2:], "")}})))
	case "plan":
		s.last = s.planFiles("plan "+text, args[0], s.filesIn(args[1]), "")
		s.saved = append(s.saved, s.last)
	case "saved":
		return s.apply(s.saved[len(s.saved)-1])
	case "refused":
		_, err := s.masters.apply(&s.saved[len(s.saved)-1].apply)
		if e := new(object.Error); errors.As(err, &e) {
			return contains(e.Error()+" "+e.Hint, text)
		}
		return contains(fmt.Sprint(err), text)
	case "fails":
		if s.planFiles("plan "+text, args[0], s.filesIn(args[1]), "") != nil {
			return errors.New("there is a plan")
		}
		return contains(strings.TrimPrefix(strings.TrimSpace(s.steps[len(s.steps)-1][9:]), "plan "+text), strings.Join(args[2:], " "))
	case "guarded":
		if s.do(args[0], args[1:]) == nil {
			return errors.New("it is applied")
		}
		return contains(s.steps[len(s.steps)-1], "Volume would start empty")
	case "logged":
		return contains(s.steps[len(s.steps)-1], text)
	case "abort":
		defer s.rest()
		s.atRest = false
		if ref, err := object.ParseRef(text); err == nil {
			o, _ := s.state().Get(ref)
			next := o.Clone().(object.Workload)
			return errors.Join(object.Abort(next), s.masters.put(next))
		}
		return s.masters.abort(text)
	case "snapshot":
		s.snapshot()
	case "restore":
		return s.apply(s.planRestore(args))
	case "lose":
		s.nodes[slices.Index(nodeNames, text)].disconnect(s.now, true)
		s.atRest = false
	case "load":
		pods, err := strconv.ParseFloat(text, 64)
		s.load, s.atRest = load{pods: pods}, false
		return err
	case "backup":
		s.requestRun(s.backupOfAll())
	case "replace":
		s.replace(s.nodes[slices.Index(nodeNames, text)])
	case "reinstall":
		s.reinstall(s.nodes[slices.Index(nodeNames, text)])
	case "decide":
		return s.decideMissing(object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: args[0]}, slices.Contains(args, "--empty"))
	case "crash":
		n, err := strconv.Atoi(args[1])
		s.crash(args[0], n)
		return err
	case "down":
		s.down = map[string]bool{text: true}
	case "with":
		s.concessions = object.Concessions{StopFirst: slices.Contains(args, "--stop-first"), SkipSteps: slices.Contains(args, "--skip-steps")}
	case "parallelism":
		n, err := strconv.Atoi(text)
		s.parallelism = n
		return err
	case "runs":
		return contains(fmt.Sprint(s.imagesOf(func(r object.Ref) bool { return r.Name == args[0] })), "map["+args[1]+":"+args[2]+"]")
	case "one-off":
		defer s.rest()
		ref, err := object.ParseRef(text)
		return errors.Join(err, s.runOneOff(ref, endlessProgram))
	case "one-offs":
		return contains(fmt.Sprintf("[%d]", runningOneOffs(s.state())), "["+text+"]")
	case "tasks":
		return s.hasRunTasks(text)
	case "slow":
		s.nodes[slices.Index(nodeNames, text)].startTime += 10 * time.Second
	case "pulls":
		d, err := time.ParseDuration(text)
		for _, m := range s.nodes {
			m.pullTime = d
		}
		return err
	case "registry":
		image, reason, _ := strings.Cut(text, " ")
		s.registry, s.atRest = registry{image: reason}, false
		for _, m := range s.nodes {
			m.changed = true
		}
	case "released":
		return s.downgrade(s.nodes[slices.Index(nodeNames, text)])
	case "primary":
		defer s.rest()
		set := object.Ref{Kind: object.KindStatefulSet, Namespace: object.DefaultNamespace, Name: args[0]}
		if !s.switchOver(set, func(x *process) bool { return x.pod.Name == args[1] }) {
			return errors.New("it cannot take the role")
		}
	case "counted":
		return contains(fmt.Sprintf("[%d]", s.counts[strings.Join(args[1:], " ")]), "["+args[0]+"]")
	case "cancel":
		o, _ := s.state().Get(object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: text})
		x := o.Clone().(*object.PersistentVolume)
		x.Spec.Move = new(*x.Spec.Move)
		x.Spec.Move.Cancel, s.atRest = true, false
		return s.masters.put(x)
	case "crawl":
		s.slowDown()
	case "serves":
		if s.leastServers = nil; len(args) == 0 {
			return nil
		}
		least, err := strconv.Atoi(args[1])
		s.leastServers = map[string]int{args[0]: least}
		return err
	case "lag":
		d, err := time.ParseDuration(args[1])
		s.nodes[slices.Index(nodeNames, args[0])].lag(s.now, d)
		s.atRest = false
		return err
	case "return":
		s.nodes[slices.Index(nodeNames, text)].reconnect(s.now)
		s.atRest = false
	case "wait":
		d, err := time.ParseDuration(text)
		s.pass(d)
		return err
	case "await":
		for end := s.now.Add(time.Hour); !strings.Contains(describeCluster(s.state()), text) && s.now.Before(end) && s.failure == nil; {
			s.pass(50 * time.Millisecond)
		}
		return contains(describeCluster(s.state()), text)
	case "rest":
		s.rest()
	case "shows":
		return contains(s.summary(), text)
	case "held":
		if rev, ok := s.state().NewestRevision(text); !ok || len(rev.Status.Deviations) > 0 {
			return fmt.Errorf("the revision is %+v", rev)
		}
	case "deviated":
		stack, why, _ := strings.Cut(text, " ")
		rev, _ := s.state().NewestRevision(stack)
		return contains(fmt.Sprint(rev.Status.Deviations), why)
	case "missed":
		if rev, ok := s.state().NewestRevision(text); !ok || len(rev.Broken()) == 0 {
			return errors.New("the lowest readiness is as planned")
		}
	case "starts":
		if n := s.last.plan.Forecast.Start; strconv.Itoa(n) != text {
			return fmt.Errorf("it starts %d", n)
		}
	case "omits":
		if contains(s.summary(), text) == nil {
			return fmt.Errorf("that is in: %s", s.summary())
		}
	case "is":
		return contains(describeCluster(s.state()), text)
	case "exists":
		ref, err := object.ParseRef(text)
		if _, ok := s.state().Get(ref); err != nil || !ok {
			return errors.Join(err, errors.New("it does not"))
		}
	case "address":
		address, name, _ := strings.Cut(text, " ")
		var names []string
		for service := range s.state().ServicesClaiming(address) {
			names = append(names, service.Name)
		}
		if !slices.Equal(names, []string{name}) {
			return fmt.Errorf("the services %v have it", names)
		}
	case "lacks":
		if is := describeCluster(s.state()); strings.Contains(is, text) {
			return fmt.Errorf("that is in: %s", is)
		}
	default:
		return errors.New("there is no such command")
	}
	return nil
}

func (s *script) apply(p *proposal) error {
	if s.last = p; !s.commit(p) {
		return errors.New("the plan is empty or refused")
	}
	if s.waits {
		s.rest()
	}
	return nil
}

func (s *script) summary() string {
	p := s.last.plan
	return fmt.Sprint(p.Forecast.Outcome, " ", p.Forecast.Reason, " ", p.Warnings, p.Forecast.Unplaced, fmt.Sprintf("%+v", p.Forecast.Preempted), p.Forecast.Blocked, p.Effects.Breaks, p.Remedy)
}

func (s *script) filesIn(dir string) files {
	out := files{}
	for _, f := range s.archive.Files {
		if name, ok := strings.CutPrefix(f.Name, dir+"/"); ok {
			out[name] = string(f.Data)
		}
	}
	return out
}

func contains(whole, part string) error {
	if !strings.Contains(whole, part) {
		return fmt.Errorf("that is not in: %s", whole)
	}
	return nil
}
