package telemetry

import (
	_ "embed" // for the table
	"fmt"
	"strings"
)

// declarationTable declares every metric that the agent or the built-in proxy reports. Its header describes the format.
//
//go:embed metrics.tsv
var declarationTable string

// variablePart ends a declared name that stands for all names with the text before it.
const variablePart = "<name>"

// A Declaration describes one metric. See metrics.tsv for the values of its fields.
type Declaration struct {
	Name        string
	Type        string
	Unit        string
	Labels      []string
	Origin      string
	Description string
}

// Help returns the metric's Prometheus HELP text, which the encoder escapes.
func (d Declaration) Help() string {
	text := strings.ReplaceAll(d.Description, "`", "")
	if d.Unit == "" {
		return text
	}
	return text + " Unit: " + d.Unit + "."
}

// A Group holds the metrics of one subject.
type Group struct {
	Title   string
	Intro   string
	Metrics []Declaration
}

// Declarations returns all metrics that the agent or the built-in proxy reports, in the order of the reference.
func Declarations() ([]Group, error) { return parseDeclarations(declarationTable) }

func parseDeclarations(table string) ([]Group, error) {
	var groups []Group
	for i, line := range strings.Split(table, "\n") {
		line = strings.TrimSuffix(line, "\r")
		if title, ok := strings.CutPrefix(line, "## "); ok {
			groups = append(groups, Group{Title: title})
			continue
		}
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if len(groups) == 0 {
			return nil, fmt.Errorf("metrics.tsv:%d: line is outside a group", i+1)
		}
		group := &groups[len(groups)-1]
		if intro, ok := strings.CutPrefix(line, "> "); ok {
			group.Intro = intro
			continue
		}
		d, err := parseDeclaration(line)
		if err != nil {
			return nil, fmt.Errorf("metrics.tsv:%d: %w", i+1, err)
		}
		group.Metrics = append(group.Metrics, d)
	}
	return groups, nil
}

func parseDeclaration(line string) (Declaration, error) {
	columns := strings.Split(line, "\t")
	if len(columns) != 6 {
		return Declaration{}, fmt.Errorf("%s has %d columns, want 6", columns[0], len(columns))
	}
	d := Declaration{Name: columns[0], Type: columns[1], Origin: columns[4], Description: columns[5]}
	if !strings.HasSuffix(d.Description, ".") {
		return Declaration{}, fmt.Errorf("%s needs a sentence that says what it measures", d.Name)
	}
	if columns[2] != "-" {
		d.Unit = columns[2]
	}
	if columns[3] != "-" {
		d.Labels = strings.Split(columns[3], ",")
	}
	return d, nil
}

// declarationIndex holds declarations by their declared name.
type declarationIndex map[string]Declaration

func indexDeclarations(groups []Group) declarationIndex {
	index := declarationIndex{}
	for _, g := range groups {
		for _, d := range g.Metrics {
			index[d.Name] = d
		}
	}
	return index
}

// find returns the declaration of a reported name. The variable part of a name may contain dots.
func (index declarationIndex) find(name string) (Declaration, bool) {
	if d, ok := index[name]; ok {
		return d, true
	}
	for i, c := range name {
		if c != '.' {
			continue
		}
		if d, ok := index[name[:i+1]+variablePart]; ok {
			return d, true
		}
	}
	return Declaration{}, false
}
