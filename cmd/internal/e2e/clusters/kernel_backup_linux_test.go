package clusters

import "github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"

const squashedBackup = `
volume_class "private" {
  nfs {
    server = "` + machineAddress + `"
    path   = "/srv/private"
  }
}

secret "keys" { data = { passphrase = "example" } }

backup "private" {
  volumes  = ["private-*"]
  secret   = secret.keys.name
  max_stop = "5m"

  directory { path = "/srv/store" }
}
`

// checkSquashedBackup backs up and restores the private files of two users on an export with root_squash.
func (c machineCluster) checkSquashedBackup() {
	c.shell("mkdir -m 777 /srv/private && systemctl start nfs-server && exportfs -o rw,no_subtree_check " + machineAddress + ":/srv/private")
	restictest.InitStore(c.t, "/srv/store", "example")
	c.apply("backup", squashedBackup+shellSet("private", "32Mi", "volume_class.private.name"))
	c.inPod("private-0", "umask 077 && mkdir -p /data/d/e && cd /data/d && echo kept >e/f && ln e/f hard && ln -s e/f soft")
	const onServer = "cd $(dirname /srv/private/*/d) && "
	c.shell(onServer + "umask 077 && mkdir other && echo second >other/f && echo third >single && chown -R 70:70 other single")
	const list = onServer + "find . -mindepth 1 -printf '%p %U:%G %m %n %l\\n' | sort && cat d/soft other/f single"
	before := c.shell(list)

	c.must(0, "backup", "run")
	c.awaitReady("private-0")
	c.inPod("private-0", "echo changed >/data/d/e/f && touch /data/d/new")
	c.must(0, "backup", "restore", "private-0-data", "--auto-approve")
	if after := c.shell(list); after != before {
		c.t.Errorf("the volume had\n%s\nand the restore has made\n%s", before, after)
	}
	if left := c.shell("grep -F .backup /proc/mounts || true"); left != "" {
		c.t.Errorf("mounts are left:\n%s", left)
	}
	c.must(0, "destroy", "--destroy-data", "--auto-approve", "-C", "/root/backup")
}
