package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

// profileSlice is the length of one CPU profile. A master needs to know that length in advance, so a case
// gets a series of profiles, which pprof merges.
const profileSlice = 2 * time.Second

// profile runs work. If profiles are requested, it saves the CPU profiles of this build's masters meanwhile, and
// their heap profiles afterwards. They replace the earlier profiles of the case.
func (c *cluster) profile(ctx context.Context, label string, work func() error) error {
	t := c.trial
	if t.Profiles == "" || t.isRelease || len(c.masters) == 0 {
		return work()
	}
	dir := filepath.Join(t.Profiles, strings.TrimSuffix(t.row.name+"-"+label, "-"))
	if err := clearProfiles(dir); err != nil {
		return err
	}
	save := func(master, file string, o client.ProfileOptions) error {
		data, err := c.admin.MasterProfile(ctx, master, o)
		if err != nil {
			return fmt.Errorf("the %s profile of %s: %w", o.Type, master, err)
		}
		return os.WriteFile(filepath.Join(dir, master+"."+file+".pprof"), data, 0o644)
	}
	working, done := context.WithCancel(ctx)
	defer done()
	var recorders errgroup.Group
	for _, master := range c.names {
		recorders.Go(func() error {
			for n := 1; working.Err() == nil; n++ {
				if err := save(master, fmt.Sprintf("cpu.%04d", n), client.ProfileOptions{Type: "cpu", Duration: profileSlice}); err != nil {
					return err
				}
			}
			return save(master, "heap", client.ProfileOptions{Type: "heap"})
		})
	}
	err := lab.Sleep(ctx, 200*time.Millisecond) // a master does not report that its recording has begun
	if err == nil {
		err = work()
	}
	done()
	return errors.Join(err, recorders.Wait())
}

// clearProfiles creates the directory of a case, or removes the profiles in it.
func clearProfiles(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if ours, _ := filepath.Match("m[0-9].*.pprof", e.Name()); ours {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}
