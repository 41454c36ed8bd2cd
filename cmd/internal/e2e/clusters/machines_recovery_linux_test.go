package clusters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// TestLostServersDrill destroys three servers, and recovers their cluster at other addresses with one command.
// TestTutorialsDrill recovers a single server.
//
//tier:drill 6m
func TestLostServersDrill(t *testing.T) {
	shareMachine(t)
	startSSHSite(t, lab.Options{Machines: 3, Network: lab.Rented}, "checklist/guestbook").loseAllServers()
}

func (s *sshSite) loseAllServers() {
	s.BalanceByHealth()
	s.berth(initArguments(s.Machines...) + " --with postgresql")
	store := s.addBackup(nil)
	s.deployWithDatabase()
	s.sql("INSERT INTO items SELECT generate_series(1, 1000)")
	s.berth("backup run nightly")
	s.refused(s.startRecovery(inShop, store, shopPassphrase), "The cluster is running")

	spares := s.addSpares(len(s.Machines))
	spares[0].RemovePackages()
	var names []string
	for i, m := range s.Machines {
		names = append(names, m.Name)
		s.workstation.Run(fmt.Sprintf("sed -i s/ops@%s/ops@%s/ %s", m.Name, spares[i].Name, machinesFile))
	}
	s.shareWithColleague()
	s.unchangedBy(printFiles, spares, func() {
		s.refused(s.start(applyMachines), "--recover")
		s.refused(s.startRecovery(inShop, store, shopPassphrase), "former cluster still answers")
	})
	s.refused(s.startRecovery(asColleague, store, shopPassphrase), "former cluster still serves visitors")

	for _, m := range s.Machines {
		m.CutPower()
	}
	s.refused(s.startRecovery(asColleague, store, "wrong"), "passphrase")
	interrupted := s.startRecovery(inShop, store, shopPassphrase)
	if !reaches(interrupted, machines.Step{Kind: machines.StepJoin, Machine: "n2"}) {
		s.t.Fatalf("the recovery has ended early:\n%s", interrupted.Output())
	}
	interrupted.Signal("KILL")
	interrupted.Wait()
	s.t.Log(s.finish(s.startRecovery(inShop, store, shopPassphrase)))

	s.contains(s.sql("SELECT count(*) FROM items"), "1000")
	s.checkMembers(strings.Join(names, " "), strings.Join(names, " "))
	for _, m := range spares {
		s.workstation.Await("curl -fsS --resolve " + shopHost + ":443:" + m.Address() + " " + shopURL)
		m.Run("! journalctl --output export | grep -F '" + shopPassphrase + "'")
	}
	spares[0].Await(`[ "$(pgrep -cx app)" -lt 2 ]`)
	s.berth("backup run nightly")
	spares[0].Run(`! systemctl is-active containerd && systemctl is-enabled systemd-timesyncd && unattended-upgrade --dry-run`)
	s.contains(spares[0].Run("apt-config dump"), `APT::Periodic::Unattended-Upgrade "1"`)
}

func (s *sshSite) startRecovery(user string, store *restictest.S3, passphrase string) *lab.Process {
	secrets := fmt.Sprintf("env BERTH_BACKUP_PASSPHRASE='%s' AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s ", passphrase, store.AccessKeyID, store.SecretAccessKey)
	return s.workstation.Start(user + secrets + "berth " + applyMachines + "--recover http://" + lab.InternetAddress + ":9000/" + store.Bucket)
}
