package notify

import "strings"

// The workflows of Microsoft Teams accept only Adaptive Cards.
type (
	teamsMessage struct {
		Type        string            `json:"type"`
		Attachments []teamsAttachment `json:"attachments"`
	}
	teamsAttachment struct {
		ContentType string       `json:"contentType"`
		Content     adaptiveCard `json:"content"`
	}
	adaptiveCard struct {
		Type    string        `json:"type"`
		Version string        `json:"version"`
		Body    []cardElement `json:"body"`
	}
	cardElement struct {
		Type    string        `json:"type"`
		Text    string        `json:"text,omitempty"`
		Inlines []cardElement `json:"inlines,omitempty"`
	}
)

// forTeams uses text runs, in which a card interprets no Markdown.
func (m message) forTeams() teamsMessage {
	card := adaptiveCard{Type: "AdaptiveCard", Version: "1.2"}
	for line := range strings.SplitSeq(m.text(textLimit), "\n") {
		if line != "" {
			card.Body = append(card.Body, cardElement{Type: "RichTextBlock", Inlines: []cardElement{{Type: "TextRun", Text: line}}})
		}
	}
	return teamsMessage{Type: "message", Attachments: []teamsAttachment{{ContentType: "application/vnd.microsoft.card.adaptive", Content: card}}}
}
