package object

import (
	"cmp"
	"fmt"
	"math/bits"
	"strings"
	"time"
)

// noSchedule returns why a text that has not cron's five fields is no schedule, with the
// schedule that is probably meant.
func noSchedule(text string) error {
	fields := strings.Fields(text)
	if len(fields) > 0 {
		if name, zone, ok := strings.Cut(fields[0], "="); ok && (name == "TZ" || name == "CRON_TZ") {
			return fmt.Errorf("%q: the time zone has an attribute of its own. Write time_zone = %q and schedule = %q", text, zone, strings.Join(fields[1:], " "))
		}
		if word := strings.ToLower(fields[0]); word == "@every" || word == "every" {
			return fmt.Errorf("%q is not a valid schedule: intervals are written as cron has them, \"*/15 * * * *\" for every 15 minutes, \"0 */6 * * *\" for every 6 hours", text)
		}
	}
	switch len(fields) {
	case 6, 7: // with seconds first, and perhaps a year
		return fmt.Errorf("%q has %s fields; cron's are minute, hour, day, month and weekday%s", text, map[int]string{6: "six", 7: "seven"}[len(fields)], meant(strings.Join(fields[1:6], " ")))
	case 1, 2:
		return fmt.Errorf("%q is not a valid schedule: write \"03:00\", \"sun 03:00\", cron's five fields, or @daily%s", text, meant(spelledOut(fields)))
	}
	return fmt.Errorf("%q is not a valid schedule: write \"03:00\", \"sun 03:00\", or cron's minute, hour, day, month and weekday", text)
}

// meant returns ". Did you mean …" for a text that is a schedule, "" for others.
func meant(text string) string {
	text = strings.ReplaceAll(text, "?", "*")
	if text == "" {
		return ""
	}
	if _, err := ParseSchedule([]string{text}, "UTC"); err != nil {
		return ""
	}
	return fmt.Sprintf(". Did you mean %q?", text)
}

// spelledOut returns a time such as "Monday 3:00" or "3:00:00" as a schedule writes it, a
// word such as "daily" with its @, and "" for anything else.
func spelledOut(fields []string) string {
	if word := "@" + strings.ToLower(fields[0]); len(fields) == 1 && cronWords[word] != "" {
		return word
	}
	t, err := time.Parse("15:04", fields[len(fields)-1])
	if err != nil {
		if t, err = time.Parse("15:04:05", fields[len(fields)-1]); err != nil {
			return ""
		}
	}
	clock := t.Format("15:04")
	if len(fields) == 1 {
		return clock
	}
	for day := time.Sunday; day <= time.Saturday; day++ {
		if strings.EqualFold(fields[0], day.String()) || strings.EqualFold(fields[0], weekdays[day]) {
			return weekdays[day] + " " + clock
		}
	}
	return ""
}

// never returns why a pattern has no day: only a 30th or 31st can be one that its months
// do not have.
func (p *pattern) never() string {
	var months []string
	for m := time.January; m <= time.December; m++ {
		if p.month&(1<<m) != 0 {
			months = append(months, m.String())
		}
	}
	names, have := months[0], "has"
	if n := len(months); n > 1 {
		names, have = strings.Join(months[:n-1], ", ")+" and "+months[n-1], "have"
	}
	day := "30th"
	if bits.TrailingZeros64(p.day) == 31 {
		day = "31st"
	}
	return fmt.Sprintf("%s %s no %s", names, have, day)
}

// likeZone returns which time zone is probably meant by a name that is none: one that is
// spelled nearly so, or has the name for its city.
func likeZone(name string) string {
	zones := sortedKeys(zoneFiles())
	for _, z := range zones {
		if city := z[strings.LastIndex(z, "/")+1:]; strings.EqualFold(z, name) || strings.EqualFold(city, strings.ReplaceAll(name, " ", "_")) {
			return fmt.Sprintf("Did you mean %q?", z)
		}
	}
	return cmp.Or(DidYouMean(name, zones), "Use a name such as Europe/Berlin, America/New_York or UTC.")
}
