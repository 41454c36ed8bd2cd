package lab

import (
	"slices"
	"time"
)

// Outage returns the time from a fault until the client is served for good. That is the first answer to a request that
// started after the fault and after all failed requests. Without such an answer, ended is false.
func (rs Results) Outage(fault time.Time) (outage time.Duration, ended bool) {
	rs = rs.Since(fault)
	if failed := rs.Failed(); len(failed) > 0 {
		rs = rs.Since(failed[len(failed)-1].Start)
	}
	answers := rs.answerTimes()
	if len(answers) == 0 {
		return 0, false
	}
	return answers[0].Sub(fault), true
}

// LongestPause returns the longest time between two successful answers.
func (rs Results) LongestPause() time.Duration {
	var longest time.Duration
	answers := rs.answerTimes()
	for i := 1; i < len(answers); i++ {
		longest = max(longest, answers[i].Sub(answers[i-1]))
	}
	return longest
}

func (rs Results) answerTimes() []time.Time {
	var times []time.Time
	for _, r := range rs {
		if r.Err == nil {
			times = append(times, r.End)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	return times
}
