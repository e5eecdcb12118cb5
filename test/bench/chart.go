package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"os"
	"strings"
)

// Dimensions of the chart, in pixels.
const (
	chartWidth  = 760
	chartLabels = 210 // width of the column of benchmark names
	chartRow    = 22
	chartBar    = 14
	chartTop    = 46
)

// writeChart reads results in the format of -json and draws their ratios as an SVG bar chart. A bar
// is green if its bound is met, red if it is missed, and grey if it has none. A tick marks the
// bound.
func writeChart(path string, in io.Reader) error {
	var all []Result
	for sc := bufio.NewScanner(in); sc.Scan(); {
		var r Result
		if err := json.Unmarshal(sc.Bytes(), &r); err != nil {
			return fmt.Errorf("line %d: %w", len(all)+1, err)
		}
		if r.Error == "" && r.Skipped == "" {
			all = append(all, r)
		}
	}
	widest := 1.0
	for _, r := range all {
		widest = max(widest, r.Ratio, r.AtLeast, r.AtMost)
	}
	scale := float64(chartWidth-chartLabels-60) / widest
	var b strings.Builder
	height := chartTop + chartRow*len(all) + 10
	fmt.Fprintf(&b, "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"%d\" height=\"%d\" font-family=\"sans-serif\" font-size=\"12\">\n", chartWidth, height)
	fmt.Fprintf(&b, "<rect width=\"%d\" height=\"%d\" fill=\"white\"/>\n", chartWidth, height)
	fmt.Fprintf(&b, "<text x=\"10\" y=\"18\" font-size=\"14\">NodeDB's figure as a multiple of its reference's</text>\n")
	fmt.Fprintf(&b, "<text x=\"10\" y=\"35\" fill=\"#666\">green: bound kept; red: missed; grey: none; the tick is the bound, the number the ratio</text>\n")
	for i, r := range all {
		y := chartTop + chartRow*i
		colour, bound := "#888", max(r.AtLeast, r.AtMost)
		if bound > 0 {
			colour = "#c0392b"
			if r.Held() {
				colour = "#2e8b57"
			}
		}
		width := r.Ratio * scale
		fmt.Fprintf(&b, "<text x=\"10\" y=\"%d\">%s</text>\n", y+12, html.EscapeString(r.Name))
		fmt.Fprintf(&b, "<rect x=\"%d\" y=\"%d\" width=\"%.1f\" height=\"%d\" fill=\"%s\"/>\n", chartLabels, y, width, chartBar, colour)
		if bound > 0 {
			x := chartLabels + bound*scale
			fmt.Fprintf(&b, "<line x1=\"%.1f\" x2=\"%.1f\" y1=\"%d\" y2=\"%d\" stroke=\"black\" stroke-width=\"2\"/>\n", x, x, y-2, y+chartBar+2)
		}
		fmt.Fprintf(&b, "<text x=\"%.1f\" y=\"%d\">%s</text>\n", chartLabels+max(width, bound*scale)+6, y+12, formatNumber(r.Ratio))
	}
	b.WriteString("</svg>\n")
	return os.WriteFile(path, []byte(b.String()), 0o644)
}
