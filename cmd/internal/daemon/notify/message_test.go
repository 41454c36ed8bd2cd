package notify

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/gjson"

	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// The limits and field names are those of Slack's Block Kit and of Discord's webhooks.
func TestFormats(t *testing.T) {
	const evil = "<!channel> @everyone <https://evil.example|x> [x](https://evil.example) ``` &lt; \x1b[2J\nResolved: ü"
	forbidden := regexp.MustCompile("[<>&@`\x1b]|://|\\]\\(|\nResolved")
	report := problem.Report{Severity: problem.Critical, Title: evil, Consequences: slices.Repeat([]string{evil}, 50), Commands: []problem.Way{{Does: "Roll back", Command: "berth rollback 1"}}}
	for _, count := range []int{1, 5, 1000} {
		m := message{Notification: "ops", Opened: slices.Repeat([]problem.Report{report}, count)}
		for format, x := range map[string]struct {
			path  string
			limit int
			has   string
		}{
			"slack":   {"blocks.0.text.text", 3000, `"type":"plain_text"`},
			"discord": {"content", 2000, `"allowed_mentions":{"parse":[]}`},
			"json":    {"text", 4096, `"resolved":[]`},
			"text":    {"", 4096, "Berth (ops): "},
		} {
			_, body, err := m.encode(format)
			text := string(body)
			if x.path != "" {
				text = gjson.Get(text, x.path).String()
			}
			if err != nil || !strings.Contains(string(body), x.has) || len(text) > x.limit {
				t.Errorf("%d problems as %s have %d bytes: %.300s, %v", count, format, len(text), body, err)
			}
			if found := forbidden.FindString(strings.Trim(text, "`")); found != "" {
				t.Errorf("%s contains %q", format, found)
			}
			isComplete := strings.Count(text, "berth rollback 1") == count
			if isComplete == strings.Contains(text, "berth status") {
				t.Errorf("%s must have all commands, or say that it is shortened:\n%s", format, text)
			}
		}
	}
}

// Mattermost shows only the text of a Slack message, and a workflow of Teams only the cards among its attachments.
func TestWhatChatServicesReceive(t *testing.T) {
	requests := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests <- fmt.Sprintf(`{"request":%q,"body":%s}`, r.URL.RawQuery+" "+r.UserAgent(), body)
	}))
	defer server.Close()
	m := message{Notification: "ops", Opened: []problem.Report{{Severity: problem.Critical, Title: "It is down"}}}
	for format, x := range map[string]struct{ path, has string }{
		"slack":   {"body.text", "Critical: It is down"},
		"teams":   {`body.attachments.#(contentType=="application/vnd.microsoft.card.adaptive").content.body.1.inlines.0.text`, "Critical: It is down"},
		"discord": {"request", "thread_id=7&wait=true DiscordBot (https://"},
	} {
		if err := (receiver{format: format, url: server.URL + "?thread_id=7"}).post(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		if got := <-requests; !strings.Contains(gjson.Get(got, x.path).String(), x.has) {
			t.Errorf("%s gets %s", format, got)
		}
	}
}
