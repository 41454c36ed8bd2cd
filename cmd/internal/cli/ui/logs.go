package ui

import (
	"bytes"
	"context"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/cli/logs"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/timeline"
)

// linesOnPage is how many lines of the past a page gets. Without a search, they come from at most replacedOnPage
// former pods, because a scheduled job can have thousands.
const linesOnPage, replacedOnPage = 1000, 20

// Logs calls each with the selected lines of a log, until ctx ends or there are no more.
func (d *feed) Logs(ctx context.Context, q timeline.LogQuery, each func(timeline.LogEntry)) {
	s := logStream{
		History: &logs.History{Client: d.connection(), Of: q.Of, Options: client.LogOptions{Container: q.Container, From: q.At, Tail: -1}},
		search:  bytes.ToLower([]byte(q.Search)), each: each,
	}
	if q.At.IsZero() {
		s.sendLast(ctx)
		s.follow(ctx)
	} else {
		s.sendFirst(ctx)
	}
}

type logStream struct {
	*logs.History
	search []byte
	each   func(timeline.LogEntry)
}

// lazyEntry makes an entry. Most lines are dropped before that is needed.
type lazyEntry func() timeline.LogEntry

// direct passes notes and the lines that match the search to a function.
func (s logStream) direct(to func(lazyEntry)) {
	s.Note = func(source, text string) {
		to(func() timeline.LogEntry { return timeline.LogNote(source, text) })
	}
	s.Line = func(source string, l logs.Line) {
		if len(s.search) == 0 || bytes.Contains(bytes.ToLower(l.Text), s.search) {
			to(func() timeline.LogEntry { return timeline.LogLine(source, l.Time, l.Text) })
		}
	}
}

func (s logStream) sendState(state string, err error) {
	if err != nil {
		state = phrase.Capital(display.OneLine(err.Error())) + ". " + state
	}
	s.each(timeline.LogEntry{State: state})
}

func (s logStream) sendFirst(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	sent := 0
	s.direct(func(entry lazyEntry) {
		if sent == linesOnPage {
			stop()
			return
		}
		sent++
		s.each(entry())
	})
	err := s.Read(ctx)
	state := "These are the lines since " + s.Options.From.Local().Format("2 Jan 15:04:05") + "."
	if ctx.Err() != nil {
		state += " Select the time of the last line to continue."
	}
	s.sendState(state, err)
}

func (s logStream) sendLast(ctx context.Context) {
	if len(s.search) == 0 {
		s.Options.Tail, s.MostReplaced = linesOnPage, replacedOnPage
	}
	var last []lazyEntry
	s.direct(func(entry lazyEntry) { last = append(last[max(0, len(last)+1-linesOnPage):], entry) })
	err := s.Read(ctx)
	for _, entry := range last {
		s.each(entry())
	}
	s.sendState("New lines appear as they are written.", err)
}

func (s logStream) follow(ctx context.Context) {
	s.direct(func(entry lazyEntry) { s.each(entry()) })
	s.sendState("The log has ended.", s.Follow(ctx))
}
