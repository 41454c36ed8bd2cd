package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// mostDevicePaths bounds the device files in the node's status. The masters cut longer lists.
const mostDevicePaths = 256

// assignment has the CDI names of a pod's exclusive devices, by the key under which it requests them.
type assignment map[string][]string

// devices knows the node's devices, and which pod has which. An assignment is stored before a container gets the
// devices, and removed after the pod's containers.
type devices struct {
	file string

	mu       sync.Mutex            // held while the file is written
	assigned map[string]assignment // by the pod's id

	listing sync.Mutex // separate from mu, so that the node's status does not wait for the disk
	has     object.NodeDevices
	problem string // the last error of listing them
}

// load reads the assignments of earlier agents.
func (d *devices) load() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	b, err := os.ReadFile(d.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(b, &d.assigned)
	}
	if err != nil {
		return fmt.Errorf("cannot read which pods have which devices: %w; remove %s and restart the pods that have devices", err, d.file)
	}
	return nil
}

// store replaces the assignments; mu is held.
func (d *devices) store(next map[string]assignment) error {
	b, err := json.Marshal(next)
	switch {
	case len(next) == 0:
		err = removeFile(d.file)
	case err == nil:
		err = durable.Replace(d.file, b)
	}
	if err != nil {
		return fmt.Errorf("cannot store which pods have which devices: %w", err)
	}
	d.assigned = next
	return nil
}

// assign gives a pod without running containers its devices. The pod keeps those that it had, as far as they
// still exist.
func (d *devices) assign(pod string, counts object.DeviceCounts) error {
	if len(counts) == 0 {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	has := d.now()
	taken := map[string]bool{}
	for _, a := range d.assigned {
		for _, names := range a {
			for _, name := range names {
				taken[name] = true
			}
		}
	}
	// A class can take the devices of any vendor, so kinds choose first.
	keys := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(b, "/"), strings.Count(a, "/")), cmp.Compare(a, b))
	})
	own := assignment{}
	for _, key := range keys {
		names := slices.DeleteFunc(slices.Clone(d.assigned[pod][key]), func(name string) bool { return !slices.Contains(has.Counted, name) })
		for _, name := range has.Counted {
			if len(names) < counts[key] && !taken[name] && object.DeviceMatches(name, key) {
				names, taken[name] = append(names, name), true
			}
		}
		if len(names) < counts[key] {
			return fmt.Errorf("waits for devices %s: it needs %d, and %d of the node's %d are free", key, counts[key], len(names), has.Count(key))
		}
		own[key] = names
	}
	next := map[string]assignment{}
	maps.Copy(next, d.assigned)
	next[pod] = own
	return d.store(next)
}

// release frees the devices of a pod. It can be repeated.
func (d *devices) release(pod string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.assigned[pod] == nil {
		return nil
	}
	next := maps.Clone(d.assigned)
	delete(next, pod)
	return d.store(next)
}

// pods returns the ids of the pods that have devices.
func (d *devices) pods() ([]string, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.assigned)), nil
}

// of returns the devices of a pod. The result must not be changed.
func (d *devices) of(pod string) assignment {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.assigned[pod]
}

// now returns the node's devices as they were found last.
func (d *devices) now() object.NodeDevices {
	d.listing.Lock()
	defer d.listing.Unlock()
	return d.has
}

// updateDevices lists the node's devices again, and reports each new problem with them once.
func (a *Agent) updateDevices() {
	if a.cfg.Devices == nil {
		return
	}
	found, err := a.cfg.Devices()
	has := object.NodeDevices{Counted: found.Counted, Aliases: found.Aliases}
	has.Paths = slices.DeleteFunc(slices.Clone(found.Paths), func(p string) bool { return !object.ReportsDevice(p) })
	if len(has.Paths) > mostDevicePaths {
		has.Paths, has.Unlisted = nil, true
	}
	problem := ""
	if err != nil {
		problem = fmt.Sprintf("some CDI specifications are ignored: %.500s", err)
	}
	a.devices.listing.Lock()
	known := problem == a.devices.problem
	a.devices.has, a.devices.problem = has, problem
	a.devices.listing.Unlock()
	if problem != "" && !known {
		a.log.Warn("some CDI specifications are ignored", "error", err)
		a.reports.addEvent(object.NodeEvent{Reason: "devices_ignored", Warning: true, Message: problem})
	}
}

// exclusiveDevices returns the container's part of the pod's assignment, sorted. Init containers run alone and take
// the first devices.
func (r *runner) exclusiveDevices() (out []string) {
	for key, n := range r.c.Resources.DeviceCounts() {
		names := r.w.a.devices.of(r.w.id)[key]
		for _, other := range r.w.runners {
			if other == r || r.init {
				break
			}
			if !other.init {
				names = names[min(len(names), other.c.Resources.DeviceCounts()[key]):]
			}
		}
		out = append(out, names[:min(len(names), n)]...)
	}
	slices.Sort(out)
	return out
}

// devices returns the device files and the CDI names that the container gets.
func (r *runner) devices() (files []container.Device, names []string) {
	has := r.w.a.devices.now()
	names = r.exclusiveDevices()
	for _, d := range r.c.Devices {
		source, target, isPath := object.DevicePaths(d)
		kind, all := strings.CutSuffix(d, "="+object.AllDevices)
		switch {
		case isPath:
			files = append(files, container.Device{Source: source, Target: target})
		case all && has.Count(kind) > 0 && !slices.Contains(has.Aliases, d): // not every vendor defines that name
			names = append(names, slices.DeleteFunc(slices.Clone(has.Counted), func(name string) bool { return !object.DeviceMatches(name, kind) })...)
		default:
			names = append(names, d)
		}
	}
	slices.Sort(names)
	return files, slices.Compact(names)
}
