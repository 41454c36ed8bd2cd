package lab

import (
	"fmt"
	"strconv"
)

// Unplug takes the machine's link down at the switch or router.
func (m *Machine) Unplug() { m.setLink("down") }

// Plug reverses Unplug.
func (m *Machine) Plug() { m.setLink("up") }

func (m *Machine) setLink(state string) {
	m.lab.wire("at", m.network.router, "ip link set", "to-"+m.Name, state)
}

// Freeze suspends all processes of the machine. Its kernel still answers pings and accepts connections.
func (m *Machine) Freeze() { m.manage("set_freezer", "1", "FROZEN") }

// Thaw reverses Freeze.
func (m *Machine) Thaw() { m.manage("set_freezer", "0", "THAWED") }

// HangDisk blocks all writes to Options.Disk. Reads continue, as they would from the page cache.
func (m *Machine) HangDisk() { m.manage("set_disk", "freeze") }

// ResumeDisk reverses HangDisk.
func (m *Machine) ResumeDisk() { m.manage("set_disk", "unfreeze") }

// FillDisk takes all space of Options.Disk, and keeps taking what other processes free.
func (m *Machine) FillDisk() {
	if m.lab.disk == "" {
		m.lab.t.Fatal("only a lab with Options.Disk has a disk to fill")
	}
	// A failed fallocate keeps what it has got, and uses no space on the host.
	fill := fmt.Sprintf("fallocate --length 8G %[1]s/filler; cat /dev/zero >>%[1]s/filler", m.lab.disk)
	m.Run(fmt.Sprintf("systemd-run --unit filler sh -c 'while :; do %s; sleep 0.5; done 2>/dev/null'", fill))
	m.Await("[ $(stat --file-system --format %a " + m.lab.disk + ") = 0 ]")
}

// FreeDisk reverses FillDisk.
func (m *Machine) FreeDisk() { m.Run("systemctl stop filler; rm " + m.lab.disk + "/filler") }

// PreferCPU gives the machine four times the usual share of a busy host, so that other tests hardly delay its timers.
// It also applies to later boots.
func (m *Machine) PreferCPU() {
	m.preferred = true
	m.manage("set_limit", "cpu.weight", "400", "cpu.shares", "4096")
}

// Starve limits the machine to a percentage of one CPU, and starts busy loops that each have the weight of a service.
func (m *Machine) Starve(percent, loops int) {
	quota := strconv.Itoa(percent * 1000) // microseconds in each period of 100 ms
	m.manage("set_limit", "cpu.max", quota, "cpu.cfs_quota_us", quota)
	m.Run(fmt.Sprintf("for i in $(seq %d); do systemd-run --unit busy-$i sh -c 'while :; do :; done'; done", loops))
}

// EndStarvation reverses Starve.
func (m *Machine) EndStarvation() {
	m.Run("systemctl stop 'busy-*'")
	m.manage("set_limit", "cpu.max", "max", "cpu.cfs_quota_us", "-1")
}

// LimitMemory gives the machine a size such as 960M, until its next boot.
func (m *Machine) LimitMemory(size string) {
	m.manage("set_limit", "memory.max", size, "memory.limit_in_bytes", size)
}
