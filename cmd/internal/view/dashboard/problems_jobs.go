package dashboard

import (
	"cmp"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
)

// failedRun adds the problem of a job whose last run failed, unless that of a revision covers it.
func (x *cardSet) failedRun(o *object.Job) {
	st := &o.Status
	run, failed := monitor.FailedRun(o)
	if !failed || x.isCovered(o.Stack, o.Ref()) {
		return
	}
	t := problem{Health: healthFailing, Rank: rankFailing, Title: "The last run of " + called(o.Ref()) + " failed", Why: cmp.Or(st.Message, st.Reason), Log: st.LastLog,
		Ways: []way{{"Run it again", x.command("job run -n %s %s", o.Namespace, o.Name)}}, Look: x.command("describe %s", o.Ref()), subject: called(o.Ref()), sort: "jobs failed"}
	if st.Phase != object.JobFailed { // the status describes a later run
		t.Why, t.Log = run.Message, nil
	}
	if st.Phase == object.JobRunning {
		t.Why += "\nAnother run has started."
	} else if !st.Clock.Next.IsZero() {
		t.Why += "\nIt runs next at " + x.clock(st.Clock.Next) + "."
	}
	x.since(&t, run.Ended)
	ways := t.Ways
	x.addLastChange(&t, o, run.Ended, st.Reason)
	t.Ways = ways
	x.problem(o.Ref().String(), t)
}

// missedRun adds the problem of a job for which a scheduled run did not start.
func (x *cardSet) missedRun(o *object.Job) {
	at, why, missed := monitor.MissedRun(o)
	if !missed {
		return
	}
	t := problem{Health: healthFailing, Rank: rankFailing, Title: called(o.Ref()) + " has missed a run", Why: "The run at " + x.clock(at) + " did not start: " + why + ".",
		Look: x.command("describe %s", o.Ref()), subject: called(o.Ref()), sort: "jobs have missed a run"}
	if o.Status.Phase != object.JobRunning {
		t.Ways = []way{{"Run it now", x.command("job run -n %s %s", o.Namespace, o.Name)}}
	}
	x.since(&t, at)
	x.problem(o.Ref().String()+aspect+"missed", t)
}
