package agent

import "github.com/berthdev/berth/cluster/object"

// noteOOMKills records how many processes of a running container the kernel has killed for lack of memory. A container
// survives the loss of a worker process, so nothing else would show it.
func (w *worker) noteOOMKills(c *object.ContainerStatus, kills int) {
	if kills <= c.OOMKills {
		return
	}
	w.change(func(*object.PodStatus) {
		if r := w.runner(c.Name); r != nil && r.running == c.ID {
			r.status.OOMKills, r.status.LastOOMKill = kills, now()
		}
	})
}
