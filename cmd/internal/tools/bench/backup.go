package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/prometheus/procfs"
)

// backedUp has a volume that a pod mounts for writing, so that each backup has both passes.
const backedUp = `berth { stack = "backup" }

volume "data" { size = "8Gi" }

deployment "writer" {
  replicas = 1
  update {
    strategy       = "recreate"
    min_ready_time = "0s"
  }

  pod {
    container "writer" {
      image   = "bench/writer:1"
      command = ["/web"]
      pull    = "never"
      mount "data" { path = "/data" }
    }
    volume "data" { volume = volume.data.name }
  }
}

secret "backup" {
  data = { passphrase = "for the benchmark", access_key_id = %q, secret_access_key = %q }
}

backup "bench" {
  volumes  = [volume.data.name]
  secret   = secret.backup.name
  max_stop = "10m"

  %s
}
`

// The volume has files of random data, which restic can neither compress nor deduplicate.
const (
	dataFileSize           = 16 << 20
	smallVolume, bigVolume = 512 << 20, 4 << 30
)

// backupBench is a volume with its backup.
type backupBench struct {
	*bed
	data, store string // directories
	files       int
	agent       int // the process of the volume's node
}

// backups measures the memory for the backup and the restore of a small and of a big volume, and what a backup
// uploads after small changes.
func backups(b *bed) error {
	store := filepath.Join(b.tmp, "store")
	if err := os.Mkdir(store, 0o700); err != nil {
		return err
	}
	x, err := newBackupBench(b, fmt.Appendf(nil, backedUp, "unused", "unused", fmt.Sprintf("directory { path = %q }", store)))
	if err != nil {
		return err
	}
	x.store = store
	if _, err := b.run("backup", "run"); err != nil { // it creates the store
		return err
	}
	var small [2]peaks
	for _, size := range []int{smallVolume, bigVolume} {
		if err := x.fill(size); err != nil {
			return err
		}
		for i, args := range [][]string{{"backup", "run"}, {"backup", "restore", "data", "--auto-approve"}} {
			p, err := x.memoryDuring(args)
			if err != nil {
				return err
			}
			name, limit := fmt.Sprintf("%s of %d MiB, memory of ", [...]string{"backup", "restore"}[i], size>>20), small[i]
			b.figures = append(b.figures, // eight times the data may take half as much memory again
				Figure{Name: name + "the node agent", Value: p.agent, Unit: "MB", Goal: 1.5 * limit.agent},
				Figure{Name: name + "restic", Value: p.restic, Unit: "MB", Goal: 1.5 * limit.restic})
			small[i] = p
		}
	}
	if err := x.measureUpload("backup after a 1 % change in pieces of 1 MiB, uploaded", 1<<20, 5); err != nil {
		return err
	}
	// restic stores whole chunks of about 1.5 MiB, so scattered pages are its worst case.
	return x.measureUpload("backup after a 1 % change in scattered pages of 8 KiB, uploaded", 8<<10, 0)
}

func newBackupBench(b *bed, config []byte) (*backupBench, error) {
	x := &backupBench{bed: b}
	dir, program := filepath.Join(b.tmp, "backup"), filepath.Join(b.tmp, "web")
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "main.hcl"), config, 0o644)); err != nil {
		return nil, err
	}
	build := exec.Command("go", "build", "-trimpath", "-o", program, "./examples/shop/web")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("the writer's program: %w\n%s", err, out)
	}
	for _, args := range [][]string{
		{"image", "pack", program, "--tag", "bench/writer:1", "--out", program + ".tar"},
		{"image", "import", program + ".tar"},
		{"-C", dir, "apply", "--auto-approve"},
	} {
		if _, err := b.run(args...); err != nil {
			return nil, err
		}
	}
	var (
		volume struct {
			Spec struct{ Source struct{ ID string } }
		}
		cluster struct {
			Hosts []struct {
				Name    string
				Process struct{ PID int }
			}
		}
	)
	dev := filepath.Join(b.tmp, "dev")
	out, err := b.run("get", "volume/data", "--jq", ".items[0]")
	if err = errors.Join(err, json.Unmarshal(out, &volume)); err != nil {
		return nil, err
	}
	out, err = b.run("dev", "--dir", dev, "--name", b.at.name, "status", "--json")
	if err = errors.Join(err, json.Unmarshal(out, &cluster)); err != nil {
		return nil, err
	}
	for _, h := range cluster.Hosts {
		if h.Name == "n1" {
			x.agent, x.data = h.Process.PID, filepath.Join(dev, h.Name, "agent", "data", volume.Spec.Source.ID)
		}
	}
	if volume.Spec.Source.ID == "" || x.agent == 0 {
		return nil, errors.New("the volume's directory or its node's process is not known")
	}
	return x, nil
}

func (x *backupBench) file(i int) string { return filepath.Join(x.data, fmt.Sprintf("%04d", i)) }

// fill gives the volume new data of a size.
func (x *backupBench) fill(size int) error {
	content := make([]byte, dataFileSize)
	x.files = size / dataFileSize
	for i := range x.files {
		rand.Read(content)
		if err := os.WriteFile(x.file(i), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// measureUpload overwrites 1 % of the volume in pieces at random places, and backs it up. It adds the size of
// all new files in the store as a percentage of the volume's size.
func (x *backupBench) measureUpload(name string, piece int, goal float64) error {
	size, content := x.files*dataFileSize, make([]byte, piece)
	for _, n := range mathrand.New(mathrand.NewPCG(1, 1)).Perm(size / piece)[:(size/piece+99)/100] {
		f, err := os.OpenFile(x.file(n*piece/dataFileSize), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		rand.Read(content)
		_, err = f.WriteAt(content, int64(n*piece%dataFileSize))
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	began := time.Now()
	if _, err := x.run("backup", "run"); err != nil {
		return err
	}
	var uploaded int64
	err := filepath.WalkDir(x.store, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.ModTime().After(began) {
			uploaded += info.Size()
		}
		return err
	})
	if err == nil && uploaded < int64(size/100) {
		err = fmt.Errorf("the backup has uploaded %d bytes, which is less than the change", uploaded)
	}
	x.figures = append(x.figures, Figure{Name: name, Value: 100 * float64(uploaded) / float64(size), Unit: "%", Goal: goal})
	return err
}

// peaks is the highest resident memory in megabytes.
type peaks struct{ agent, restic float64 }

// memoryDuring runs a command, and returns the peaks that the kernel has recorded for the agent and for the
// restic processes that it starts.
func (x *backupBench) memoryDuring(args []string) (p peaks, err error) {
	const resetPeak = "5" // see proc_pid_clear_refs(5)
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", x.agent), []byte(resetPeak), 0); err != nil {
		return p, err
	}
	ended := make(chan error, 1)
	go func() { _, err := x.run(args...); ended <- err }()
	for {
		select {
		case err := <-ended:
			if err == nil && (p.agent == 0 || p.restic == 0) {
				err = fmt.Errorf("the agent or its restic was not seen during berth %v", args)
			}
			return p, err
		case <-time.After(100 * time.Millisecond):
		}
		all, _ := procfs.AllProcs()
		for _, process := range all {
			stat, _ := process.Stat() // it may have ended
			peak := &p.restic
			if stat.PID == x.agent {
				peak = &p.agent
			} else if stat.PPID != x.agent || stat.Comm != "restic" {
				continue
			}
			status, _ := process.NewStatus()
			*peak = max(*peak, float64(status.VmHWM)/(1<<20))
		}
	}
}
