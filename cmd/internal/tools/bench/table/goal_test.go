package table

import "testing"

func TestVerdict(t *testing.T) {
	is := func(n float64) Value { return Value{State: Measured, Number: n} }
	unfinished := func(n float64) Value { return Value{State: Unfinished, Number: n} }
	moreThan := func(n float64) Value { return Value{State: MoreThan, Number: n} }
	atMost15, faster, likePeer := &Goal{Limit: 15}, &Goal{Limit: 2.5, Higher: true, Of: OfRelease}, &Goal{Limit: 1, Of: OfPeer}
	for name, c := range map[string]struct {
		line Line
		want Verdict
	}{
		"no goal":                          {Line{Build: is(1)}, ""},
		"at an upper limit":                {Line{Build: is(15), Goal: atMost15}, Met},
		"above an upper limit":             {Line{Build: is(15.1), Goal: atMost15}, Missed},
		"at a limit of zero":               {Line{Build: is(0), Goal: &Goal{}}, Met},
		"above a limit of zero":            {Line{Build: is(1), Goal: &Goal{}}, Missed},
		"unfinished below the limit":       {Line{Build: unfinished(1), Goal: atMost15}, Missed},
		"failed":                           {Line{Build: Value{State: Failed}, Goal: atMost15}, Missed},
		"skipped":                          {Line{Build: Value{State: Skipped}, Goal: atMost15}, Unknown},
		"not attempted":                    {Line{Goal: atMost15}, Unknown},
		"lower bound above the limit":      {Line{Build: moreThan(20), Goal: atMost15}, Missed},
		"lower bound below the limit":      {Line{Build: moreThan(10), Goal: atMost15}, Unknown},
		"at a multiple of the release":     {Line{Release: is(500), Build: is(1250), Goal: faster}, Met},
		"below a multiple of the release":  {Line{Release: is(500), Build: is(1249), Peer: is(1), Goal: faster}, Missed},
		"without the release":              {Line{Build: is(1250), Goal: faster}, Unknown},
		"beside an unfinished release":     {Line{Release: unfinished(1), Build: is(1250), Goal: faster}, Unknown},
		"beside a failed release":          {Line{Release: Value{State: Failed}, Build: is(1250), Goal: faster}, Unknown},
		"beside a release that measures 0": {Line{Release: is(0), Build: is(1), Goal: faster}, Unknown},
		"better than the peer":             {Line{Release: is(1), Build: is(2), Peer: is(3), Goal: likePeer}, Met},
		"without the peer":                 {Line{Build: is(2), Peer: Value{State: Skipped}, Goal: likePeer}, Unknown},
		"growth until the limit":           {Line{Build: Ratio(moreThan(30), is(1)), Goal: atMost15}, Missed},
		"growth from a lower bound":        {Line{Build: Ratio(is(30), moreThan(10)), Goal: atMost15}, Unknown},
		"growth from a failure":            {Line{Build: Ratio(is(1), Value{State: Failed}), Goal: atMost15}, Missed},
	} {
		if got := c.line.Verdict(); got != c.want {
			t.Errorf("%s: the verdict is %q, want %q", name, got, c.want)
		}
	}
}

func TestChangeSinceTheRelease(t *testing.T) {
	is := func(n float64) Value { return Value{State: Measured, Number: n} }
	for want, line := range map[string]Line{
		"+9%":        {Unit: "ms", Release: is(100), Build: is(109)},
		"+11% WORSE": {Unit: "ms", Release: is(100), Build: is(111), Goal: &Goal{Limit: 200}},
		"-50%":       {Unit: "MB", Release: is(100), Build: is(50)},
		"+50%":       {Unit: "pods/s", Release: is(100), Build: is(150)},
		"-11% WORSE": {Unit: "pods/s", Release: is(100), Build: is(89)},
		"+20%":       {Unit: "×", Release: is(5), Build: is(6)},
		"WORSE":      {Unit: "s", Release: is(100), Build: Value{State: Unfinished, Number: 1}},
		"":           {Unit: "s", Build: Value{State: Failed}},
	} {
		if got := line.changeText(); got != want {
			t.Errorf("%+v: the change is %q, want %q", line, got, want)
		}
	}
}
