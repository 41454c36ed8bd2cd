// Command operator is the controller of the type "postgres". It decides which member of a database
// writes: if the primary fails, the replica that has every confirmed row.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/operator"
)

// postgres has variables of the type; all but the first are controlled.
type postgres struct {
	Replicas int
	Primary  int               // index of the member that writes
	Synced   int               // index of the replica that has every confirmed row; -1: none
	Fenced   uint64            // the newest pod that may have written before Primary was chosen
	Silent   map[int]time.Time // since when members do not answer, or do not follow, by index
	Created  bool              // there is a database, so no member makes one
	History  string            // in which the other variables describe the data
	Ready    bool
}

func main() { operator.Main("postgres", reconcile) }

// reconcile does the next step. It looks only at what is, so any process can go on.
func reconcile(ctx context.Context, db *operator.Instance[postgres]) error {
	db.RequeueAfter = 2 * time.Second
	v, primary := &db.Vars, db.Member("members", db.Vars.Primary)
	if db.Deleting {
		return nil
	}
	if v.History != db.History {
		chooseNewest(ctx, db)
		return nil
	}
	asked := time.Now()
	answer, err := sql(ctx, db, primary, `SELECT pg_is_in_recovery(), current_setting('synchronous_standby_names'),
		string_agg(application_name || ' ' || state || ' ' || sync_state, ',') FROM pg_stat_replication`)
	switch {
	case err == nil && answer[0] == "t":
		return promote(ctx, db, primary)
	case err == nil:
		v.Ready, v.Created = true, true
		return follow(ctx, db, primary, answer[1], answer[2])
	}
	db.RequeueAfter = time.Second
	since, late := overdue(v.Silent[v.Primary], asked, 10*time.Second)
	v.Ready, v.Silent = false, map[int]time.Time{v.Primary: since}
	late = late || primary != nil && primary.Status.Phase == object.PodLost
	if v.Synced < 0 && v.Created && late {
		if isEmpty(ctx, db, v.Primary) { // its data was given up
			chooseNewest(ctx, db)
			return nil
		}
		return fmt.Errorf("no replica can take over: the last confirmed rows are only in %s, which does not answer: %w", name(v.Primary), err)
	}
	if !late || v.Synced < 0 {
		return nil
	}
	if _, err := sql(ctx, db, db.Member("members", v.Synced), "SELECT 1"); err != nil {
		// A returned error would delay each further try twice as long.
		slog.Warn("the replica cannot take over, because it does not answer either", "database", db.Ref, "member", v.Synced, "error", err)
		return nil
	}
	replace(db)
	return nil
}

// follow looks after the replicas of a primary that answers. The primary waits for one of them
// before it confirms a row, so that this one can take over. following has each replica with its
// state, and waits is the one that the primary waits for.
func follow(ctx context.Context, db *operator.Instance[postgres], primary *object.Pod, waits, following string) error {
	v, next, silent := &db.Vars, -1, map[int]time.Time{}
	for n := range v.Replicas {
		p := db.Member("members", n)
		switch {
		case n == v.Primary || p == nil || !p.Status.Ready:
		case strings.Contains(following, name(n)+" streaming"):
			if next < 0 || waits == name(n) {
				next = n
			}
		case !strings.Contains(following, name(n)+" "):
			since, late := overdue(v.Silent[n], time.Now(), time.Minute)
			if !late && !wasPrimary(ctx, db, p) {
				silent[n] = since
			} else if err := copyAgain(ctx, db, p); err != nil {
				return err
			}
		}
	}
	v.Silent = silent
	switch {
	case v.Synced >= 0 && (v.Synced != next || waits != name(next)):
		v.Synced = -1 // this is stored before the primary stops waiting
		slog.Info("no replica can take over", "database", db.Ref)
	case v.Synced >= 0 && v.Primary >= v.Replicas: // there are to be fewer members
		replace(db)
	case v.Synced < 0 && waits != name(next):
		if _, err := sql(ctx, db, primary, "ALTER SYSTEM SET synchronous_standby_names = '"+name(next)+"'"); err != nil {
			return err
		}
		_, err := sql(ctx, db, primary, "SELECT pg_reload_conf()")
		return err
	case v.Synced < 0 && strings.Contains(following, name(next)+" streaming sync"):
		if _, err := sql(ctx, db, primary, "SELECT pg_logical_emit_message(true, '', '')"); err == nil {
			v.Synced = next // it has confirmed this entry, so it has all before it
			slog.Info("a replica can take over", "database", db.Ref, "member", next)
		}
	}
	return nil
}

// wasPrimary reports whether a member has written its data itself, and so cannot follow another one.
func wasPrimary(ctx context.Context, db *operator.Instance[postgres], pod *object.Pod) bool {
	answer, err := sql(ctx, db, pod, "SELECT current_setting('primary_conninfo') = '' OR NOT pg_is_in_recovery()")
	return err == nil && answer[0] == "t"
}

// copyAgain restarts a member with a new copy of the primary's data.
func copyAgain(ctx context.Context, db *operator.Instance[postgres], pod *object.Pod) error {
	if _, err := shell(ctx, db, pod, "touch /data/db/outdated"); err != nil {
		return err
	}
	return db.Stop(ctx, pod)
}

// replace has the synced replica take over.
func replace(db *operator.Instance[postgres]) {
	v := &db.Vars
	slog.Info("a replica takes over", "database", db.Ref, "from", v.Primary, "member", v.Synced)
	v.Primary, v.Synced, v.Fenced = v.Synced, -1, 0
}

// promote lets a replica write once no other member can. Pods that may have started before it was
// chosen are replicas, or have to end; later ones know it by the file "primary".
func promote(ctx context.Context, db *operator.Instance[postgres], primary *object.Pod) error {
	db.RequeueAfter = time.Second
	if db.Vars.Fenced == 0 {
		for _, p := range db.Pods {
			db.Vars.Fenced = max(db.Vars.Fenced, p.Created)
		}
		return nil
	}
	for _, p := range db.Pods {
		if p.Owner != primary.Owner || p == primary || p.Created > db.Vars.Fenced || p.Terminal() {
			continue // pods on a lost node have ended, too: see stop_when_cut_off
		}
		if p.Status.Ready {
			if answer, err := sql(ctx, db, p, "SELECT pg_is_in_recovery()"); err == nil && answer[0] == "t" {
				continue
			}
		}
		return db.Stop(ctx, p) // its set starts another one, as a replica
	}
	_, err := sql(ctx, db, primary, "SELECT pg_promote()")
	return err
}

// name returns what a member is called in PostgreSQL; "" for -1.
func name(member int) string {
	if member < 0 {
		return ""
	}
	return fmt.Sprint("member", member)
}

// overdue returns since when something lasts, now if that is unknown, and whether that is too long.
func overdue(since, now time.Time, limit time.Duration) (time.Time, bool) {
	if since.IsZero() {
		since = now
	}
	return since, time.Since(since) > limit
}

// sql returns the columns of the one row of a query.
func sql(ctx context.Context, db *operator.Instance[postgres], pod *object.Pod, query string) ([]string, error) {
	out, err := shell(ctx, db, pod, `exec /usr/lib/postgresql/*/bin/psql -XAtqh /tmp -U postgres -c "$0"`, query)
	return strings.Split(out, "|"), err
}

// shell runs a script with its arguments in a pod, which has three seconds to answer.
func shell(ctx context.Context, db *operator.Instance[postgres], pod *object.Pod, script ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	return db.Exec(ctx, pod, append([]string{"/bin/sh", "-c"}, script...)...)
}
