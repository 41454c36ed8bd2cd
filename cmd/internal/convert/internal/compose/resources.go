package compose

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// size reads an amount of bytes such as 512m, in which Docker counts powers of 1024. It is empty for none.
func (c *converter) size(n *input.Node) draft.Text {
	bytes, err := units.RAMInBytes(c.known(n).Peek())
	if err != nil {
		return ""
	}
	if n.Done(); bytes <= 0 {
		return ""
	}
	return c.hideComputed(n, draft.Bytes(bytes))
}

// cpu reads a number of CPUs. It is empty for none.
func (c *converter) cpu(n *input.Node) draft.Text {
	cores, err := strconv.ParseFloat(c.known(n).Peek(), 64)
	if err != nil || !(cores >= 0 && cores < 1e6) {
		return ""
	}
	if n.Done(); cores == 0 {
		return ""
	}
	return c.hideComputed(n, draft.Text(object.CPU(math.Round(cores*1000)).String()))
}

func (p *pod) resources(s *service) {
	reserved, limited := s.Get("deploy", "resources", "reservations"), s.Get("deploy", "resources", "limits")
	b := s.block.In("resources")
	b.Set("cpu", p.cpu(reserved.Get("cpus"))).Set("memory", cmp.Or(p.size(reserved.Get("memory")), p.size(s.Get("mem_reservation"))))
	limits := b.In("limits")
	limits.Set("cpu", cmp.Or(p.cpu(limited.Get("cpus")), p.cpu(s.Get("cpus")))).Set("memory", cmp.Or(p.size(limited.Get("memory")), p.size(s.Get("mem_limit"))))
	limits.SetInt("pids", max(0, limited.Get("pids").IntOr(s.Get("pids_limit").IntOr(0))), 0)
	for _, key := range []string{"memswap_limit", "mem_swappiness", "cpu_shares", "oom_score_adj"} {
		if n := s.Get(key); n != nil {
			p.Lost(s.block, n, "%s is left out: Berth derives it from the requests and limits.", key)
		}
	}
	for _, n := range s.Get("ulimits").Entries() {
		switch hard, ok := cmp.Or(n.Get("hard"), n).Int(); {
		case !ok:
		case n.Key == "nofile" && hard > 0:
			limits.Set("open_files", draft.Int(hard))
			if n.Get("soft").IntOr(hard) != hard {
				p.Lost(s.block, n, "The soft limit of open files is raised to the hard limit.")
			}
			n.Done()
		case n.Key == "memlock" && hard < 0:
			limits.Set("locked_memory", draft.Text("unlimited"))
			n.Done()
		case n.Key == "memlock":
			limits.Set("locked_memory", draft.Bytes(int64(hard)))
			n.Done()
		case n.Key == "nproc":
			p.Lost(s.block, n, "The limit nproc is left out. To limit the processes of the container, set pids.")
		default:
			p.Lost(s.block, n, "The limit %s is not translated: Berth sets only nofile and memlock.", n.Key)
		}
	}
	p.devices(s, b, slices.Concat(reserved.Get("devices").Items(), s.Get("gpus").Items()))
}

// allGPUs is the CDI name of all GPUs of the driver that Docker uses by default.
const allGPUs = "nvidia.com/gpu=all"

func (p *pod) devices(s *service, resources *draft.Block, requests []*input.Node) {
	var names []string
	for _, n := range s.Get("devices").Items() {
		source, target := p.known(n).Get("source").Text(), p.known(n).Get("target").Text()
		if target != "" && target != source {
			source += ":" + target
		}
		if n.Get("permissions").OneOf("rwm", "rw"); source != "" {
			names = append(names, source)
		}
	}
	if s.Get("runtime").OneOf("nvidia") && len(requests) == 0 {
		names = append(names, allGPUs)
	}
	for _, n := range requests {
		switch count, ids := n.Get("count").IntOr(-1), n.Get("device_ids").Texts(); {
		case len(ids) > 0:
			for _, id := range ids {
				if !strings.Contains(id, "=") {
					id = "nvidia.com/gpu=" + id
				}
				names = append(names, id)
			}
		case count > 0:
			resources.Set("devices", draft.Map{{Key: "gpu", Value: draft.Int(count)}})
			p.NeedDevices("gpu", count)
		default:
			names = append(names, allGPUs)
		}
		n.Done()
		p.Check(s.block, n, "The nodes need a CDI specification of their GPUs, in place of Docker's runtime hook.")
	}
	for _, name := range names {
		p.NeedDevice(name)
	}
	s.block.Set("devices", draft.Strings(names))
}
