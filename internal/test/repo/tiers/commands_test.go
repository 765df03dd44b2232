package tiers

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../../.."

// A command is one `go test` of a step.
type command struct {
	step      string
	module    string   // the directory in which it runs
	packages  []string // directories, or "..." for the whole module
	tags      []string
	run, skip string
	short     bool
}

var (
	shellWord = regexp.MustCompile(`'[^']*'|\S+`)
	// alternative matches one top-level alternative of a -run pattern whose parentheses nest at most once.
	alternative = regexp.MustCompile(`(?:\([^)]*\)|[^|])+`)
)

// commandsOf asks make which `go test` commands the steps of a tier would run.
func commandsOf(t *testing.T, tier string) []command {
	var commands []command
	for _, s := range stepsOf(t, tier) {
		if s.isSetup() {
			continue
		}
		for recipe := range strings.Lines(dryRun(t, s.makeArguments)) {
			if strings.Contains(recipe, "go test ") && !strings.Contains(recipe, " -list ") {
				commands = append(commands, parseCommand(s.name, recipe))
			}
		}
	}
	return commands
}

func parseCommand(step, recipe string) command {
	c := command{step: step, module: "."}
	previous := ""
	for _, word := range shellWord.FindAllString(recipe, -1) {
		word = strings.Trim(word, "'")
		switch {
		case previous == "cd":
			c.module = word
		case previous == "-tags":
			c.tags = strings.Split(word, ",")
		case previous == "-run":
			c.run = word
		case previous == "-skip":
			c.skip = word
		case word == "-short":
			c.short = true
		case strings.HasPrefix(word, "./"):
			c.packages = append(c.packages, path.Clean(word))
		}
		previous = word
	}
	return c
}

// compiles reports whether the command includes the test's package and file.
func (c command) compiles(test testFunc) bool {
	if c.module != test.module || (!slices.Contains(c.packages, "...") && !slices.Contains(c.packages, test.dir)) {
		return false
	}
	return test.constraint == nil || test.constraint.Eval(func(tag string) bool {
		return tag == "linux" || tag == "unix" || tag == "amd64" || slices.Contains(c.tags, tag)
	})
}

// runs reports whether the command certainly runs the test. With -short, any test may skip itself.
func (c command) runs(test testFunc) bool {
	return !c.short && c.compiles(test) && (c.run == "" || selects(c.run, test.name)) && !selects(c.skip, test.name)
}

// selects reports whether a -run pattern matches a top-level test.
func selects(pattern, name string) bool {
	return slices.ContainsFunc(alternative.FindAllString(pattern, -1), func(a string) bool {
		top, _, _ := strings.Cut(a, "/")
		return regexp.MustCompile(top).MatchString(name)
	})
}

func readFile(t *testing.T, name string) string {
	text, err := os.ReadFile(path.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
