package notify

import (
	"encoding/json"
	"strings"

	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// The longest texts that receivers accept. They are applied to bytes, of which no text has fewer than characters.
const (
	slackLimit   = 3000 // of a section block
	discordLimit = 2000
	textLimit    = 4096 // ntfy turns longer messages into attachments

	mostConsequences = 6
	longestLine      = 300
)

// message is what a receiver gets in one request. Its JSON is that of the format json.
type message struct {
	Notification string           `json:"notification"`
	Test         bool             `json:"test,omitempty"`
	Text         string           `json:"text"`
	Opened       []problem.Report `json:"opened"`
	Resolved     []problem.Report `json:"resolved"`
	StillOpen    []problem.Report `json:"still_open,omitempty"`
}

func (m message) encode(format string) (contentType string, body []byte, err error) {
	switch format {
	case "text":
		return "text/plain; charset=utf-8", []byte(m.text(textLimit)), nil
	case "slack":
		body, err = json.Marshal(m.forSlack())
	case "discord":
		body, err = json.Marshal(m.forDiscord())
	case "teams":
		body, err = json.Marshal(m.forTeams())
	default:
		m.Text = m.text(textLimit)
		m.Opened = append([]problem.Report{}, m.Opened...)
		m.Resolved = append([]problem.Report{}, m.Resolved...)
		body, err = json.Marshal(m)
	}
	return "application/json", body, err
}

// headline has no text of users but the name of the notification.
func (m message) headline() string {
	var parts []string
	if m.Test {
		parts = append(parts, "this is a test message")
	}
	if n := len(m.Opened); n > 0 {
		parts = append(parts, phrase.Plural(n, "new problem"))
	}
	if n := len(m.Resolved); n > 0 {
		parts = append(parts, phrase.Plural(n, "resolved problem"))
	}
	if n := len(m.StillOpen); n > 0 {
		parts = append(parts, phrase.Plural(n, "open problem"))
	}
	return "Berth (" + m.Notification + "): " + strings.Join(parts, ", ")
}

// text returns the message with as many problems as fit into a number of bytes. It leaves out details before titles.
func (m message) text(limit int) string {
	var titles, details []string
	for _, r := range m.Opened {
		titles = append(titles, "\n"+line(phrase.Capital(r.Severity)+": "+r.Title))
		details = append(details, detailsOf(r))
	}
	for _, r := range m.Resolved {
		titles = append(titles, "\n"+line("Resolved: "+r.Title))
		details = append(details, "")
	}
	for _, r := range m.StillOpen {
		titles = append(titles, "\n"+line("Still open ("+r.Severity+"): "+r.Title))
		details = append(details, detailsOf(r))
	}
	const omission = "\n\nThis message is shortened. For all current problems, run: berth status"
	room := limit - len(m.headline()) - len(omission)
	shown := 0
	for ; shown < len(titles) && len(titles[shown]) <= room; shown++ {
		room -= len(titles[shown])
	}
	parts, complete := []string{m.headline()}, shown == len(titles)
	for i, title := range titles[:shown] {
		parts = append(parts, title)
		if len(details[i]) > room {
			complete = false
			continue
		}
		parts = append(parts, details[i])
		room -= len(details[i])
	}
	if !complete {
		parts = append(parts, omission)
	}
	return strings.Join(parts, "")
}

func detailsOf(r problem.Report) string {
	var out strings.Builder
	if !r.Since.IsZero() {
		out.WriteString(line("  Since " + r.Since.Format("2 Jan 15:04 MST") + "."))
	}
	for i, text := range r.Consequences {
		if i == mostConsequences {
			out.WriteString(line("  It has " + phrase.Plural(len(r.Consequences)-i, "more consequence") + "."))
			break
		}
		out.WriteString(line("  " + phrase.Cut(text, longestLine)))
	}
	for _, c := range r.Commands {
		out.WriteString(line("  " + c.Does + ": " + c.Command))
	}
	return out.String()
}

// markup replaces what chat programs take for mentions, links and the end of a code block.
var markup = strings.NewReplacer("@", "(at)", "<", "(", ">", ")", "&", "+", "`", "'", "](", "] (", "://", ": //")

// line returns a text as the next line of a message.
func line(text string) string { return "\n" + markup.Replace(display.OneLine(text)) }

type (
	slackMessage struct {
		Text   string       `json:"text"` // for push notifications, and for Mattermost, which ignores blocks
		Blocks []slackBlock `json:"blocks"`
	}
	slackBlock struct {
		Type string    `json:"type"`
		Text slackText `json:"text"`
	}
	slackText struct {
		Type  string `json:"type"`
		Text  string `json:"text"`
		Emoji bool   `json:"emoji"`
	}
)

// forSlack uses plain_text, in which Slack does not turn host names into links.
func (m message) forSlack() slackMessage {
	section := slackBlock{Type: "section", Text: slackText{Type: "plain_text", Text: m.text(slackLimit)}}
	return slackMessage{Text: section.Text.Text, Blocks: []slackBlock{section}}
}

type (
	discordMessage struct {
		Content  string          `json:"content"`
		Mentions discordMentions `json:"allowed_mentions"`
	}
	discordMentions struct {
		Parse []string `json:"parse"` // an empty list allows none
	}
)

// forDiscord uses a code block, in which Discord shows no links.
func (m message) forDiscord() discordMessage {
	const begin, end = "```\n", "\n```"
	return discordMessage{Content: begin + m.text(discordLimit-len(begin+end)) + end, Mentions: discordMentions{Parse: []string{}}}
}
