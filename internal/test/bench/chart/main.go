// Chart draws the paired production workload beside Consul in docs/reference/performance.md as docs/reference/performance.svg.
// Run it from the repository root.
package main

import (
	"fmt"
	"html"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
)

// The products in the order of the tables' columns.
var products = []struct{ name, color string }{{"Lictor 0.13.0", "#0b6bcb"}, {"Consul 1.16.4", "#8a8f98"}}

const labelWidth, barWidth, barHeight = 330, 360, 14

func main() {
	page, err := os.ReadFile("docs/reference/performance.md")
	if err != nil {
		log.Fatal(err)
	}
	besideConsul, _, _ := strings.Cut(string(page), "\n## With slow disks\n")
	var body strings.Builder
	for i, p := range products {
		fmt.Fprintf(&body, `<rect x="%d" y="12" width="12" height="12" fill="%s"/><text x="%d" y="23">%s</text>`+"\n", labelWidth+i*120, p.color, labelWidth+i*120+17, p.name)
	}
	y := 44
	for line := range strings.Lines(besideConsul) {
		if label, values := cpuRow(line); len(values) > 1 {
			y = drawRow(&body, y, label, values)
		}
	}
	svg := fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="780" height="%d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" fill="white"/><text x="10" y="23" font-weight="bold">CPU time per operation (shorter is better)</text>
%s</svg>
`, y, &body)
	if err := os.WriteFile("docs/reference/performance.svg", []byte(svg), 0o644); err != nil {
		log.Fatal(err)
	}
}

// cpuRow parses a table row such as "| CPU per KV write | 87 µs | 223 µs |". It stops at the first cell without such a figure.
func cpuRow(line string) (label string, values []float64) {
	row, ok := strings.CutPrefix(line, "| CPU per ")
	if !ok {
		return "", nil
	}
	cells := strings.Split(row, " | ")
	for _, cell := range cells[1:] {
		number, _, isCPU := strings.Cut(cell, " µs")
		value, err := strconv.ParseFloat(strings.ReplaceAll(number, ",", ""), 64)
		if err != nil || !isCPU {
			break
		}
		values = append(values, value)
	}
	return cells[0], values
}

// drawRow scales the bars to the longest of the row, and returns the position of the next row.
func drawRow(w *strings.Builder, y int, label string, values []float64) int {
	fmt.Fprintf(w, `<text x="10" y="%d">%s</text>`+"\n", y+12, html.EscapeString(label))
	for i, value := range values {
		width := max(1, int(value/slices.Max(values)*barWidth))
		fmt.Fprintf(w, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/><text x="%d" y="%d">%g µs</text>`+"\n",
			labelWidth, y, width, barHeight, products[i].color, labelWidth+width+5, y+12, value)
		y += barHeight + 2
	}
	return y + 12
}
