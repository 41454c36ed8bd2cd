package main

import (
	"context"
	"log/slog"

	"github.com/berthdev/berth/cluster/operator"
)

// position asks a server how new its data is, as a text that sorts from older to newer. The timeline comes first,
// which grows with each takeover. The position in the log follows. The answer is empty while a replica is still
// replaying its own log. The second column says whether the server is a replica.
const position = `SELECT max(left(name, 8)) || lpad(to_hex((CASE
	WHEN NOT pg_is_in_recovery() THEN pg_current_wal_lsn()
	WHEN pg_last_wal_receive_lsn() IS NOT NULL OR current_setting('primary_conninfo') = ''
	THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
	END - '0/0')::bigint), 16, '0'), pg_is_in_recovery() FROM pg_ls_waldir() WHERE length(name) = 24`

// chooseNewest makes the member with the newest data the primary, because the variables no longer describe the
// data. It waits for all members, since any of them may have written last.
func chooseNewest(ctx context.Context, db *operator.Instance[postgres]) {
	v := &db.Vars
	v.Ready = false
	newest, best := v.Primary, ""
	members := max(v.Replicas, v.Primary+1)
	var ask []int
	for n := range members {
		ask = append(ask, n)
	}
	for i := 0; i < len(ask); i++ {
		n := ask[i]
		if isEmpty(ctx, db, n) {
			continue
		}
		answer, err := sql(ctx, db, db.Member("members", n), position)
		if err != nil || answer[0] == "" {
			slog.Warn("waiting for a member that may have the newest data", "database", db.Ref, "member", n, "error", err)
			return
		}
		if answer[1] == "f" && i < members {
			ask = append(ask, n) // it writes, so ask it again after its replicas
		} else if answer[0] >= best {
			newest, best = n, answer[0]
		}
	}
	if best == "" {
		slog.Warn("no member has data", "database", db.Ref)
		return
	}
	slog.Info("the member with the newest data is the primary", "database", db.Ref, "member", newest)
	v.Primary, v.Synced, v.Fenced, v.Silent, v.Created, v.History = newest, -1, 0, nil, true, db.History
}

// isEmpty reports whether a member is known to have no data.
func isEmpty(ctx context.Context, db *operator.Instance[postgres], member int) bool {
	_, err := shell(ctx, db, db.Member("members", member), "test ! -d /data/db")
	return err == nil
}
