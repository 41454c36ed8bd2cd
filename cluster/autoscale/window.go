package autoscale

import "time"

// window has the recommendations that may still become the highest of the stabilization window. They are ordered by
// time, and each is lower than the one before it.
type window []recommendation

type recommendation struct {
	replicas int
	until    time.Time // when it was last made
}

// add records a recommendation, drops those that are older than a length of time, and returns the highest.
func (w *window) add(replicas int, now time.Time, length time.Duration) int {
	list := *w
	for len(list) > 0 && list[len(list)-1].replicas <= replicas {
		list = list[:len(list)-1]
	}
	for len(list) > 0 && now.Sub(list[0].until) >= length {
		list = list[1:]
	}
	list = append(list, recommendation{replicas, now})
	*w = list
	return list[0].replicas
}
