package client

import (
	"time"
)

// layouts are those of DateStyle ISO, by type.
var layouts = map[string][]string{
	"date":                        {time.DateOnly},
	"timestamp without time zone": {time.DateTime},
	"timestamp with time zone":    {time.DateTime + "-07", time.DateTime + "-07:00", time.DateTime + "-07:00:00"},
}

// readTimes replaces the text of dates and timestamps. Infinity and the like stay text.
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
