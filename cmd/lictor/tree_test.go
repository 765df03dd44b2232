package main

import (
	"bytes"
	"context"
	"flag"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"lictor/cmd/lictor/cli"
)

var unreadableDefault = regexp.MustCompile(`Default: (0s|\S*[./*])\.$`)

// Every command has a description, help for its flags and an example that parses.
func TestCommandsAreDescribed(t *testing.T) {
	seen := map[string]bool{"": true}
	for _, row := range commands() {
		group, _, _ := cli.CutLast(row.Name)
		if !seen[group] {
			t.Errorf("%q comes before its group", row.Name)
		}
		if seen[row.Name] = true; row.About == "" || !strings.HasSuffix(row.About, ".") {
			t.Errorf("%q: about is %q: it must be of whole sentences", row.Name, row.About)
		}
		if isTopLevel := row.Name != "" && group == ""; isTopLevel != slices.Contains(cli.Topics(), row.Topic) {
			t.Errorf("%q has the topic %q: top-level commands need one of cli.Topics, and others none", row.Name, row.Topic)
		}
		if row.New == nil {
			continue
		}
		for line := range strings.SplitSeq(row.Example, "\n") {
			words := splitLine(line)
			prefix := append([]string{"lictor"}, strings.Fields(row.Name)...)
			if len(words) < len(prefix) || !slices.Equal(words[:len(prefix)], prefix) {
				t.Errorf("%q: the example %q is of another command", row.Name, line)
				continue
			}
			if _, err := cli.Parse(row.Flags(), words[len(prefix):]); err != nil {
				t.Errorf("%q: the example %q cannot be typed: %s", row.Name, line, err)
			}
		}
		row.Flags().VisitAll(func(f *flag.Flag) {
			if f.Usage == "" {
				t.Errorf("%s -%s has no help", row.Name, f.Name)
			}
			if _, usage := cli.DescribeFlag(f); strings.Count(usage, "Default:") > 1 || unreadableDefault.MatchString(usage) {
				t.Errorf("%s -%s must show at most one default, apart from the period: %s", row.Name, f.Name, usage)
			}
		})
	}
}

func invoke(args ...string) (code int, stdout, stderr string) {
	var out, err bytes.Buffer
	c := &cli.Console{In: strings.NewReader(""), Out: &out, Err: &err, Getenv: func(string) string { return "" }}
	code = run(context.Background(), c, args)
	return code, out.String(), err.String()
}

func TestHelp(t *testing.T) {
	for _, line := range []string{"kv get -h", "kv get -help", "kv get --help", "help kv get", "--help kv get", "kv get -keys -h"} {
		code, out, _ := invoke(strings.Fields(line)...)
		for _, want := range []string{"Usage: lictor kv get [flags]", "-separator=<text>", "Example:", "Client flags:", "CONSUL_HTTP_ADDR"} {
			if !strings.Contains(out, want) {
				t.Errorf("%s: no %q in\n%s", line, want, out)
			}
		}
		if code != 0 {
			t.Errorf("%s: exit %d", line, code)
		}
	}
	for _, line := range []string{"-h", "--help", "help", "kv -h", "help kv"} {
		if code, out, _ := invoke(strings.Fields(line)...); code != 0 || !strings.Contains(out, "Subcommands:") {
			t.Errorf("%s: exit %d\n%s", line, code, out)
		}
	}
}

// Scripts, and running agents before a restart, read the indented lines after "Subcommands:".
func TestRootHelpListsEachCommandUnderItsTopic(t *testing.T) {
	want := map[string]cli.Topic{"completion": cli.Program, "help": cli.Program}
	for _, row := range commands() {
		if row.Name != "" && !strings.Contains(row.Name, " ") {
			want[row.Name] = row.Topic
		}
	}
	_, out, _ := invoke("--help")
	_, list, _ := strings.Cut(out, "\nSubcommands:\n")
	got := map[string]cli.Topic{}
	var topic cli.Topic
	for line := range strings.Lines(list) {
		if strings.HasPrefix(line, "  ") {
			got[strings.Fields(line)[0]] = topic
		} else {
			topic = cli.Topic(strings.TrimSuffix(line, ":\n"))
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestRootHelpSaysWhereToStart(t *testing.T) {
	_, out, _ := invoke("--help")
	start, _, _ := strings.Cut(out, "Subcommands:")
	for _, command := range []string{"agent -dev", "cluster create", "migrate check"} {
		if code, _, stderr := invoke(strings.Fields(command + " -h")...); code != 0 || !strings.Contains(start, "$ lictor "+command) {
			t.Errorf("%s: exit %d, %s\n%s", command, code, stderr, start)
		}
	}
	if code, _, stderr := invoke("agent"); code != 1 || !strings.HasPrefix(stderr, "data_dir cannot be empty") || !strings.Contains(stderr, "lictor agent -dev") {
		t.Errorf("an agent without a configuration: exit %d, %s", code, stderr)
	}
}

// Consul's container images test whether their first argument is a command with: consul --help "$1" | grep "consul $1".
func TestHelpUnderConsulsName(t *testing.T) {
	for _, c := range []struct {
		word string
		is   bool
	}{{"members", true}, {"kv", true}, {"keygen", true}, {"sh", false}, {"bash", false}, {"ls", false}} {
		var out bytes.Buffer
		console := &cli.Console{Name: "consul", In: strings.NewReader(""), Out: &out, Err: &out, Getenv: func(string) string { return "" }}
		run(context.Background(), console, []string{"--help", c.word})
		if strings.Contains(out.String(), "consul "+c.word) != c.is || strings.Contains(out.String(), "$ lictor") {
			t.Errorf("%s: %s", c.word, out.String())
		}
	}
}

func TestUnknownCommands(t *testing.T) {
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"nonsense", 127, `lictor has no command "nonsense"`},
		{"resource a b", 127, `lictor has no command "resource"`},
		{"", 127, "Usage: lictor"},
		{"kv", 1, "Usage: lictor kv"},
		{"kv puut", 1, `Did you mean "kv put"?`},
		{"operator raft nonsense", 1, `lictor has no command "operator raft nonsense"`},
	} {
		code, _, stderr := invoke(strings.Fields(c.line)...)
		if code != c.code || !strings.Contains(stderr, c.want) {
			t.Errorf("%q: exit %d\n%s", c.line, code, stderr)
		}
	}
}

func TestCompletion(t *testing.T) {
	for _, c := range []struct{ typed, want string }{
		{"kv get -rec", "-recurse\t"},
		{"kv get --rec", "--recurse\t"},
		{"kv g", "get\t"},
		{"operator r", "raft\t"},
		{"members -http", "-http-addr\t"},
	} {
		_, out, _ := invoke(append([]string{"__complete"}, strings.Fields(c.typed)...)...)
		if !strings.HasPrefix(out, c.want) {
			t.Errorf("%s: %q", c.typed, out)
		}
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		if code, out, _ := invoke("completion", shell); code != 0 || !strings.Contains(out, "__complete") {
			t.Errorf("%s: exit %d", shell, code)
		}
	}
}
