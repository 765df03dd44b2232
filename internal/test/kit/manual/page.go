package manual

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

type stepKind int

const (
	runScript   stepKind = iota // an sh block
	runCommand                  // one command of a console block
	runTerminal                 // a block that runs in the background
	waitUntil
	saveFile
	copyFile
	runOnHosts // a block with the directive "on"
)

// A step is one action of a page's reader.
type step struct {
	kind   stepKind
	line   int
	text   string // the commands, the condition or the file's content
	output string // the output that the page shows
	file   string
	hosts  []string // where to run the block, or to copy the file
	block  []step   // the steps for each host
}

var (
	directiveLine = regexp.MustCompile(`^\s*<!--\s*test:\s*(.*?)\s*-->\s*$`)
	copyDirective = regexp.MustCompile(`^copy (\S+) to (.+)$`)
	fenceLine     = regexp.MustCompile("^( *)```(\\w*)$")
	fileComment   = regexp.MustCompile(`^# ([\w/.-]+\.\w+)$`)
	hereDocument  = regexp.MustCompile(`<<-?\s*['"]?(\w+)['"]?`)
)

// A Page is a parsed page of the manual.
type Page struct {
	// Heading is the heading of a section that Sections returned.
	Heading string

	name  string
	text  string
	steps []step
}

// Parse parses the Markdown text of a page. The name appears in errors and test failures.
func Parse(name, text string) (*Page, error) {
	steps, err := parsePage(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return &Page{name: name, text: text, steps: steps}, nil
}

// Sections splits a whole page at its second-level headings. The first section has the page's title.
func (p *Page) Sections() []*Page {
	var sections []*Page
	steps := p.steps
	for i, line := range strings.Split(p.text, "\n") {
		if i == 0 || strings.HasPrefix(line, "## ") {
			sections = append(sections, &Page{Heading: strings.TrimLeft(line, "# "), name: p.name})
		}
		last := sections[len(sections)-1]
		for len(steps) > 0 && steps[0].line == i+1 {
			last.steps, steps = append(last.steps, steps[0]), steps[1:]
		}
	}
	return sections
}

// Commands returns the text of each sh block and each console command.
func (p *Page) Commands() []string {
	var commands []string
	for _, s := range commandSteps(p.steps) {
		commands = append(commands, s.text)
	}
	return commands
}

// Shows reports whether the page has the console command, with the output that it printed.
func (p *Page) Shows(command, printed string) bool {
	return slices.ContainsFunc(commandSteps(p.steps), func(s step) bool {
		return s.kind == runCommand && s.text == command && matches(s.output, printed)
	})
}

func commandSteps(steps []step) []step {
	var commands []step
	for _, s := range steps {
		switch s.kind {
		case runScript, runCommand, runTerminal:
			commands = append(commands, s)
		case runOnHosts:
			commands = append(commands, commandSteps(s.block)...)
		}
	}
	return commands
}

// HasDirective reports whether the Markdown text has a directive.
func HasDirective(text string) bool {
	return slices.ContainsFunc(strings.Split(text, "\n"), directiveLine.MatchString)
}

// parsePage returns the steps of a Markdown page in order.
func parsePage(text string) ([]step, error) {
	var steps []step
	var pending string // the directive for the next block
	lines := strings.Split(text, "\n")
	for i := 0; i < len(lines); i++ {
		if m := directiveLine.FindStringSubmatch(lines[i]); m != nil {
			condition, isWait := strings.CutPrefix(m[1], "wait until ")
			copied := copyDirective.FindStringSubmatch(m[1])
			switch {
			case pending != "":
				return nil, fmt.Errorf("line %d: the directive %q has no code block", i+1, pending)
			case isWait:
				steps = append(steps, step{kind: waitUntil, line: i + 1, text: condition})
			case copied != nil:
				steps = append(steps, step{kind: copyFile, line: i + 1, file: copied[1], hosts: strings.Fields(copied[2])})
			case strings.HasPrefix(m[1], "skip "), strings.HasPrefix(m[1], "on "), strings.HasPrefix(m[1], "terminal until "):
				pending = m[1]
			case m[1] != "run":
				return nil, fmt.Errorf("line %d: unknown or incomplete directive %q", i+1, m[1])
			}
			continue
		}
		m := fenceLine.FindStringSubmatch(lines[i])
		if m == nil {
			continue
		}
		length := slices.Index(lines[i+1:], m[1]+"```")
		if length < 1 {
			return nil, fmt.Errorf("line %d: the code block is empty or not closed", i+1)
		}
		var body []string
		for _, line := range lines[i+1 : i+1+length] {
			body = append(body, strings.TrimPrefix(line, m[1]))
		}
		block, err := parseBlock(m[2], pending, body, i+2)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		steps = append(steps, block...)
		pending = ""
		i += length + 1
	}
	if pending != "" {
		return nil, fmt.Errorf("the directive %q has no code block", pending)
	}
	return steps, nil
}

// parseBlock returns the steps of a code block whose body starts at the given line.
func parseBlock(language, directive string, body []string, line int) ([]step, error) {
	if strings.HasPrefix(directive, "skip ") {
		return nil, nil
	}
	var steps []step
	text := strings.Join(body, "\n")
	file := fileComment.FindStringSubmatch(body[0])
	isConsole := strings.HasPrefix(body[0], "$ ")
	hosts, isRemote := strings.CutPrefix(directive, "on ")
	switch {
	case isConsole != (language == "console"):
		return nil, errors.New(`a block must start with "$ " if and only if its language is console`)
	case isConsole:
		steps = parseConsole(body, line)
	case language == "sh", language == "bash", language == "shell":
		steps = []step{{kind: runScript, line: line, text: text}}
	case language == "":
		return nil, errors.New("the code block has no language, so it could hide commands: use sh, console or text")
	case file != nil && filepath.IsLocal(file[1]):
		steps = []step{{kind: saveFile, line: line, text: text + "\n", file: file[1]}}
	case file != nil && isRemote:
		steps = []step{{kind: runScript, line: line, text: fmt.Sprintf("sudo tee %s <<'END'\n%s\nEND", file[1], text)}}
	}
	if isRemote {
		if len(steps) == 0 {
			return nil, errors.New("a block for hosts needs commands or a file name")
		}
		return []step{{kind: runOnHosts, line: line, hosts: strings.Fields(hosts), block: steps}}, nil
	}
	condition, isTerminal := strings.CutPrefix(directive, "terminal until ")
	if !isTerminal {
		return steps, nil
	}
	if len(steps) != 1 || steps[0].kind == saveFile {
		return nil, errors.New("a terminal needs an sh block, or a console block with one command")
	}
	steps[0].kind = runTerminal
	return append(steps, step{kind: waitUntil, line: line, text: condition}), nil
}

// parseConsole splits a console block into commands and their output. The first line must be a command.
func parseConsole(body []string, firstLine int) []step {
	var steps []step
	var delimiter string // ends the open here-document
	for i, line := range body {
		command, isCommand := strings.CutPrefix(line, "$ ")
		if isCommand && delimiter == "" {
			steps = append(steps, step{kind: runCommand, line: firstLine + i, text: command})
			if m := hereDocument.FindStringSubmatch(command); m != nil && !strings.Contains(command, "<<<") {
				delimiter = m[1]
			}
			continue
		}
		last := &steps[len(steps)-1]
		isContinuation := last.output == "" && strings.HasPrefix(line, "  ")
		if delimiter != "" || isContinuation {
			last.text += "\n" + line
		} else {
			last.output += line + "\n"
		}
		if line == delimiter {
			delimiter = ""
		}
	}
	return steps
}
