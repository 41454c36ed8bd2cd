package clusters

import (
	"context"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// The shell blocks of docs/failures.md, in their order.
const (
	guideInstall = iota
	guideCreate
	guideReplace
)

func (s *failoverSite) runStorageGuide(m *lab.Machine, block int) {
	page, err := os.ReadFile(e2e.Root + "/docs/failures.md")
	noError(s.t, err)
	commands := regexp.MustCompile("(?s)```shell\n(.*?)```").FindAllStringSubmatch(string(page), -1)[block][1]
	m.UploadDirectory(e2e.Root+"/"+failoverExample+"/glusterfs", "glusterfs")
	m.Run(strings.ReplaceAll(commands, "10.0.0.", "10.204.0."))
}

func (s *failoverSite) installGluster() {
	for _, m := range s.Machines {
		s.runStorageGuide(m, guideInstall)
	}
	s.runStorageGuide(s.Machines[0], guideCreate)
	for _, m := range s.Machines {
		m.Await("test -d /mnt/shared/volumes")
	}
}

// checkStorageIsPrivate tries each port of GlusterFS from outside.
func (s *failoverSite) checkStorageIsPrivate() {
	m := s.Machines[0]
	for address := range strings.FieldsSeq(m.Run("ss -Hltnp | awk '/gluster/ { print $4 }' | grep .")) {
		port, isIPv4 := strings.CutPrefix(address, "0.0.0.0:")
		if !isIPv4 {
			s.t.Fatalf("GlusterFS listens on %s, but its firewall covers only IPv4", address)
		}
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Second)
		if conn, err := s.Client.Dial(ctx, "tcp", m.Address()+":"+port); err == nil {
			conn.Close()
			s.t.Errorf("the port %s of GlusterFS is open to the world", port)
		}
		cancel()
	}
}

// createWatchedDirectories looks up directories on two machines while the third one creates them. Nodes do that when
// their pods start with a new volume.
func (s *failoverSite) createWatchedDirectories() {
	const forEach = "for dir in $(seq --format /mnt/shared/watched/%g 600); do "
	creator := s.Machines[0]
	creator.Run("mkdir /mnt/shared/watched")
	var watchers []*lab.Process
	for _, m := range s.Machines[1:] {
		watchers = append(watchers, m.Start("timeout 5m sh -c '"+forEach+"until [ -d $dir ]; do :; done; done'"))
	}
	creator.Run(forEach + "mkdir $dir; done")
	for _, watcher := range watchers {
		s.finish(watcher)
	}
	creator.Run("rm -r /mnt/shared/watched")
}

// readListedFile reads a file on a machine that has listed it while it was empty. Nodes list files to measure a volume.
func (s *failoverSite) readListedFile() {
	writer, reader := s.Machines[0], s.Machines[1]
	writer.Run("touch /mnt/shared/listed")
	reader.Run("ls -l /mnt/shared")
	writer.Run("echo content >/mnt/shared/listed; sync /mnt/shared/listed")
	if got := reader.Run("head /mnt/shared/listed"); got != "content" {
		s.t.Errorf("%s reads %q from a file that %s has written", reader.Name, got, writer.Name)
	}
	writer.Run("rm /mnt/shared/listed")
}

// replaceBlankMachine reinstalls a machine, and checks that its disk gets all files again.
func (s *failoverSite) replaceBlankMachine() {
	v := s.visit(exampleSite)
	s.awaitRedundancy()
	blank := s.Machines[2]
	blank.Reinstall()
	s.awaitServed(v) // the old brick misses these files
	s.runStorageGuide(blank, guideInstall)
	s.runStorageGuide(s.Machines[0], guideReplace)
	s.t.Log(s.berth(applyMachines + "--replace n3"))
	s.awaitRedundancy()
	s.awaitServed(v)
	v.leave()
	s.checkItems(v, blank)
	blank.Await("diff --recursive /mnt/shared/volumes /var/lib/shared-storage/brick/volumes")
}

// loseMountAndAllPower kills a client of GlusterFS, and then cuts the power of all machines.
func (s *failoverSite) loseMountAndAllPower() {
	v := s.visit(exampleSite)
	n1 := s.Machines[0]
	n1.Run("systemctl kill --signal KILL shared-storage-mount")
	n1.Await("berth get pods -l role=web --json | grep '\"restarts\": *[1-9]'")
	s.awaitRedundancy()
	s.awaitServed(v)

	for _, m := range s.Machines {
		m.CutPower()
	}
	for _, m := range s.Machines { // the first one starts its node without the mount
		m.Boot()
	}
	s.awaitRedundancy()
	s.awaitServed(v)
	v.leave()
	for _, m := range s.Machines {
		s.checkItems(v, m)
		if files := m.Run("unshare --mount sh -ec 'umount --lazy /mnt/shared; ls -A /mnt/shared'"); files != "" {
			s.t.Errorf("the bare mount point of %s contains %s", m.Name, files)
		}
	}
}
