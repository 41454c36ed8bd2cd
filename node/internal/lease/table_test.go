package lease

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, err := Open(Unguarded{Booted: time.Now()})
		must(t, err)
		fresh := func() Lease { return Lease{End: table.Now().Add(time.Minute), Duration: time.Minute} }
		must(t, table.Grant("db", fresh()))

		time.Sleep(10 * time.Second)
		sent := table.Now()
		time.Sleep(20 * time.Second)
		must(t, table.Renew(sent))
		if left, _ := table.Left("db"); left != 40*time.Second {
			t.Errorf("%s are left after an answer that took 20s, want 40s", left)
		}

		time.Sleep(40 * time.Second)
		must(t, table.Renew(table.Now()))
		must(t, table.Grant("db", fresh()))
		for _, pod := range []string{"db", "unknown"} {
			if err := table.Cover(pod, Container{Name: "main"}); !errors.Is(err, ErrEnded) {
				t.Errorf("a start in the pod %s gets %v, want ErrEnded", pod, err)
			}
		}
	})
}
