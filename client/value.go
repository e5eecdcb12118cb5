package client

import (
	"time"
)

// layouts holds the time layouts of DateStyle ISO, by type name.
var layouts = map[string][]string{
	"date":                        {time.DateOnly},
	"timestamp without time zone": {time.DateTime},
	"timestamp with time zone":    {time.DateTime + "-07", time.DateTime + "-07:00", time.DateTime + "-07:00:00"},
}

// readTimes converts dates and timestamps in row from text to time.Time. Values that it cannot
// parse, such as infinity, remain text.
func readTimes(columns []Column, row []any) {
	for i := range min(len(columns), len(row)) {
		text, ok := row[i].(string)
		if !ok {
			continue
		}
		for _, layout := range layouts[columns[i].Type] {
			if t, err := time.Parse(layout, text); err == nil {
				row[i] = t
				break
			}
		}
	}
}
