package architecture

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
)

var (
	shellBlock = regexp.MustCompile("(?ms)^ *```(?:sh|bash|shell|console)\n.*?^ *```")
	// literalText matches what the shell does not split into words: an escaped character, a quoted string or an expansion.
	literalText = regexp.MustCompile(`(?s)\\.|'[^']*'|"(?:\\.|\$\([^()]*\)|[^"\\])*"|\$\{[^}]*\}|\$\(\(.*?\)\)|\$[?*#]`)
	hereStart   = regexp.MustCompile(`(?:^|[^<])<<-?\s*(['"]?)(\w+)`)
	zshModifier = regexp.MustCompile(`\$\w+(?::[a-zA-Z&]|\[)`)
	// These words are tests, or patterns that are meant to match files.
	intendedPattern = regexp.MustCompile(`^\[\[?$|lictor_\*_amd64\.deb$|^lictor-ca-\?\?;$`)
)

// zshTraps returns the parts of a bash command that mean something else in an interactive zsh.
func zshTraps(command string) []string {
	var traps, lines []string
	var here []string // the match that opened the current here-document
	for line := range strings.SplitSeq(command, "\n") {
		switch {
		case here == nil:
			lines, here = append(lines, line), hereStart.FindStringSubmatch(line)
		case line == here[2]:
			here = nil
		case here[1] == "":
			traps = append(traps, zshModifier.FindAllString(line, -1)...)
		}
	}
	unquoted := literalText.ReplaceAllStringFunc(strings.Join(lines, "\n"), func(text string) string {
		if text[0] == '"' {
			traps = append(traps, zshModifier.FindAllString(text, -1)...)
		}
		return "%"
	})
	for word := range strings.FieldsSeq(unquoted) {
		isPattern := strings.ContainsAny(word, "?*[") && !intendedPattern.MatchString(word)
		if isPattern || word[0] == '#' || zshModifier.MatchString(word) {
			traps = append(traps, word)
		}
	}
	return traps
}

func TestZshTraps(t *testing.T) {
	for command, want := range map[string][]string{
		"make run # starts a server":                       {"#"},
		`scp a $host:lictor.deb "$1:tmp"`:                  {"$1:t", "$host:lictor.deb"},
		"curl localhost/v1/kv/a?raw | jq .[0]":             {"localhost/v1/kv/a?raw", ".[0]"},
		"cat <<END\n# $host:lictor *\nEND\necho *":         {"$host:l", "*"},
		"cat <<'END'\n# $host:lictor\nEND":                 nil,
		`[ $# = 1 ] && curl "$host:8500/?a" '#' ${host}:l`: nil,
	} {
		if got := zshTraps(command); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestCommandsCanBePastedIntoZsh(t *testing.T) {
	commands := 0
	for name, page := range markdownPages(t, os.DirFS("../../../..")) {
		for _, block := range shellBlock.FindAllString(page.text, -1) {
			parsed, err := manual.Parse(name, block)
			if err != nil {
				t.Fatalf("%v\n%s", err, block)
			}
			for _, command := range parsed.Commands() {
				commands++
				if traps := zshTraps(command); len(traps) > 0 && !strings.HasPrefix(command, "#!") {
					t.Errorf("%s: zsh misreads %q: move comments out of the block, quote patterns, and write ${name}:\n%s", name, traps, command)
				}
			}
		}
	}
	if commands == 0 {
		t.Error("found no commands")
	}
}

// shellFunction matches the start of a function's definition in bash or zsh.
var shellFunction = regexp.MustCompile(`(?m)(?:^|[\s;&|({])(?:[\w-]+ *\(\) *(?:[{(]|$)|function +[\w-]+ *(?:[{(]|$))`)

func TestShellFunction(t *testing.T) {
	for text, want := range map[string]bool{
		"push() {":                      true,
		"$ a && add_server () ( true )": true,
		"  token()\n{":                  true,
		"function push {":               true,
		"pids=() old=$(lictor keygen)":  false,
		"echo the function of a host":   false,
	} {
		if got := shellFunction.MatchString(text); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

// An operator reads one procedure, often during an incident, and must see its commands there.
func TestOperationsPagesDefineNoShellFunction(t *testing.T) {
	blocks := 0
	for name, page := range markdownPages(t, os.DirFS("../../../../docs/operations")) {
		for _, block := range shellBlock.FindAllString(page.text, -1) {
			blocks++
			if found := shellFunction.FindString(block); found != "" && name != "cluster-directory.md" {
				t.Errorf("docs/operations/%s defines a shell function, %q: show the commands, and say on which host to run them", name, found)
			}
		}
	}
	if blocks == 0 {
		t.Error("found no commands")
	}
}

// The tests have no macOS, so this looks for the usual features that its bash 3.2, make 3.81 and BSD tools lack.
func TestBuildAndDemosAvoidNewerAndGNUFeatures(t *testing.T) {
	shell := strings.Join([]string{
		`\b(declare|local|typeset) +-\w*[Agln]`, `\b(mapfile|readarray|coproc|globstar|lastpipe|inherit_errexit|BASHPID|EPOCH\w+)\b`, `\bwait +-`,
		`\$\{\w+(\^|,|@\w|\[-)`, `&>>`, `\|&`, `;;?&`, `\[\[? -v `,
		`\b(realpath|nproc|timeout|tac|sha256sum|flock|setsid|stat) `, `\breadlink +-`, `\bsed +(-\w+ +)*-[irz]`, `\binstall +(-\w+ +)*-[DtT]`,
		`\bgrep +-\w*P`, `\bxargs +-[dr]`, `\bdate +-d`, `\bmktemp +(-d +)?-[-p]`, `\benv +-[CS]`, `\b(cp|ln|mv) +-\w*[tT]`, `\bhead +-n +-`,
	}, "|")
	const makeSyntax = `\.(ONESHELL|SHELLFLAGS|RECIPEPREFIX)|\$\((file|let|intcmp) |^[\w.]+ *(!=|::=)|^(undefine|private) |^define .*=| &:`
	for pattern, names := range map[string][]string{
		shell: {"Makefile", "dist/variables.mk", "internal/test/e2e/previous.mk", "dist/cluster", "dist/federation", "dist/mesh", "dist/install",
			"dist/check-go", "cmd/lictor-discover/build"},
		makeSyntax: {"Makefile", "dist/variables.mk", "internal/test/e2e/previous.mk", "internal/test/e2e/suites.mk", "internal/test/e2e/setup.mk",
			"internal/test/bench/suites.mk"},
	} {
		feature := regexp.MustCompile(pattern)
		for _, name := range names {
			text, err := os.ReadFile("../../../../" + name)
			if err != nil {
				t.Fatal(err)
			}
			// The flag of go test is not the program.
			for i, line := range strings.Split(strings.ReplaceAll(string(text), " -timeout ", " "), "\n") {
				if found := feature.FindString(line); found != "" && !strings.HasPrefix(line, "#") {
					t.Errorf("%s:%d: macOS lacks %q", name, i+1, found)
				}
			}
		}
	}
}
