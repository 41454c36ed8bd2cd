package planview

import (
	"errors"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

// A plan may do nothing but change the members of its environment.
func TestReviewsShowTheReleaseAndMemberships(t *testing.T) {
	p := &object.Plan{Stack: "shop", Release: object.Release{Environment: "staging", Number: 7}, Membership: object.MembershipJoins}
	check := func(want ...string) {
		t.Helper()
		var comment, notices strings.Builder
		if err := errors.Join(Markdown(&comment, p, false), Annotations(&notices, p)); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{comment.String(), notices.String(), said(reflect.ValueOf(NewPage(p, "")))} {
			for _, pattern := range want {
				if !regexp.MustCompile(pattern).MatchString(text) || strings.Contains(text, "No changes") {
					t.Errorf("want a change with %q, got:\n%s", pattern, text)
				}
			}
		}
	}
	check("staging", `(?i)release\W+7`, `New in the environment\W+shop`)
	p.Then = []object.StackPart{{Stack: "mail", Membership: object.MembershipEnds}}
	check(`Stacks to destroy(\W|alarm)+mail`)
}
