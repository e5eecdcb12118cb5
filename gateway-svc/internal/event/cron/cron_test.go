package cron

import (
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value/calendar"
)

const layout = "2006-01-02 15:04:05 -0700"

func TestNext(t *testing.T) {
	for _, tt := range []struct{ name, expression, zone, after, want string }{
		{"every minute", "* * * * *", "UTC", "2030-01-01 00:00:00 +0000", "01-01 00:01:00 +0000, 01-01 00:02:00 +0000"},
		{"lists, ranges and steps", "5,40-50/10 */12 * * *", "UTC", "2030-01-01 00:05:00 +0000", "01-01 00:40:00 +0000, 01-01 00:50:00 +0000, 01-01 12:05:00 +0000"},
		{"names", "0 9 * FEB sat-sun", "UTC", "2030-01-01 00:00:00 +0000", "02-02 09:00:00 +0000, 02-03 09:00:00 +0000, 02-09 09:00:00 +0000"},
		{"Sunday as 7", "0 0 * * 7", "UTC", "2030-01-01 00:00:00 +0000", "01-06 00:00:00 +0000"},
		{"either day field", "0 0 8 * mon", "UTC", "2030-01-01 00:00:00 +0000", "01-07 00:00:00 +0000, 01-08 00:00:00 +0000, 01-14 00:00:00 +0000"},
		{"both day fields", "0 0 */2 * mon", "UTC", "2030-01-01 00:00:00 +0000", "01-07 00:00:00 +0000, 01-21 00:00:00 +0000"},
		{"the last day", "0 12 $ * *", "UTC", "2032-01-31 12:00:00 +0000", "02-29 12:00:00 +0000, 03-31 12:00:00 +0000"},
		{"a shorthand", "@monthly", "Asia/Kolkata", "2030-01-01 00:00:00 +0000", "02-01 00:00:00 +0530"},
		{"seconds", "20 seconds", "UTC", "2030-01-01 00:00:20 +0000", "01-01 00:00:40 +0000, 01-01 00:01:00 +0000"},
		{"never", "0 0 30 2 *", "Europe/Berlin", "2030-01-01 00:00:00 +0000", "01-01 00:00:00 +0000"},
		{"the end of a leap year", "0 12 1 1 *", "Europe/Berlin", "2040-12-31 06:00:00 +0100", "01-01 12:00:00 +0100"},
		{"a skipped time", "30 2 * * *", "Europe/Berlin", "2030-03-30 02:30:00 +0100", "03-31 03:00:00 +0200, 04-01 02:30:00 +0200"},
		{"several skipped times", "0,30 2,3 * * *", "Europe/Berlin", "2030-03-31 00:00:00 +0100", "03-31 03:00:00 +0200, 03-31 03:30:00 +0200"},
		{"a repeated time", "30 2 * * *", "Europe/Berlin", "2030-10-27 00:00:00 +0200", "10-27 02:30:00 +0200, 10-28 02:30:00 +0100"},
		{"from within the repeated hour", "30 2 * * *", "Europe/Berlin", "2030-10-27 02:10:00 +0100", "10-28 02:30:00 +0100"},
		{"every hour in spring", "30 * * * *", "Europe/Berlin", "2030-03-31 01:00:00 +0100", "03-31 01:30:00 +0100, 03-31 03:30:00 +0200"},
		{"every hour in autumn", "30 * * * *", "Europe/Berlin", "2030-10-27 02:00:00 +0200", "10-27 02:30:00 +0200, 10-27 02:30:00 +0100, 10-27 03:30:00 +0100"},
		{"a gap of half an hour", "15 2 * * *", "Australia/Lord_Howe", "2030-10-06 00:00:00 +1030", "10-06 02:30:00 +1100, 10-07 02:15:00 +1100"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e, err := Parse(tt.expression)
			if err != nil {
				t.Fatal(err)
			}
			zone, err := calendar.LoadZone(tt.zone)
			if err != nil {
				t.Fatal(err)
			}
			at, _ := time.Parse(layout, tt.after)
			var got []string
			for range strings.SplitSeq(tt.want, ", ") {
				at = e.Next(at, zone)
				got = append(got, at.Format(layout[len("2006-"):]))
			}
			if strings.Join(got, ", ") != tt.want {
				t.Errorf("got %v, want %s", got, tt.want)
			}
		})
	}
}

func TestInvalidExpressions(t *testing.T) {
	for _, text := range []string{
		"", "* * * *", "* * * * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "* * * 13 *", "* * * * 8", "-1 * * * *", "5-1 * * * *",
		"*/0 * * * *", "5/2 * * * *", "1,,2 * * * *", "1- * * * *", "$ * * * *", "* * * * monday", "@reboot", "0 seconds", "60 seconds",
		"1 minute", "99999999999999999999 * * * *", strings.Repeat("1,", maxLength) + "1 * * * *",
	} {
		if _, err := Parse(text); dberr.CodeOf(err) != dberr.InvalidParameterValue {
			t.Errorf("%q: got %v, want an invalid parameter value", text, err)
		}
	}
}
