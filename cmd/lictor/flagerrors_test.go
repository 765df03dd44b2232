package main

import (
	"flag"
	"fmt"
	"io"
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/test/kit/goterms"
)

func TestEveryCommandExplainsAMistypedFlag(t *testing.T) {
	for _, row := range commands() {
		if row.New == nil {
			continue
		}
		name := "help"
		row.Flags().VisitAll(func(f *flag.Flag) {
			if len(f.Name) > len(name) {
				name = f.Name
			}
		})
		code, stdout, stderr := invoke(append(strings.Fields(row.Name), "-x"+name+"=secret")...)
		want := fmt.Sprintf("flag provided but not defined: -x%s\nDid you mean -%[1]s? Run 'lictor %s -help' to list the flags\n", name, row.Name)
		if code != 1 || stdout != "" || stderr != want {
			t.Errorf("%s: exit %d\n%.300s", row.Name, code, stdout+stderr)
		}
	}
}

func TestNearestFlag(t *testing.T) {
	for line, want := range map[string]string{
		"agent -dve":              "Did you mean -dev? ",
		"agent --data_dir=x":      "Did you mean -data-dir? ",
		"agent -bootstrap-except": "Did you mean -bootstrap-expect? ",
		"agent -config=x":         "Did you mean -config-dir? ",
		"kv get -recursive":       "Did you mean -recurse? ",
		"kv get -Token=x":         "Did you mean -token? ",
		"members -addr=x":         "Did you mean -http-addr? ",
		"members -x":              "",
		"members -nonsense":       "",
	} {
		_, _, stderr := invoke(strings.Fields(line)...)
		if !strings.Contains(stderr, "\n"+want+"Run 'lictor ") {
			t.Errorf("%s: want %q, got %.300s", line, want, stderr)
		}
	}
}

func TestEveryFlagExplainsAWrongValue(t *testing.T) {
	for _, row := range commands() {
		if row.New == nil {
			continue
		}
		fs := flag.NewFlagSet(row.Name, flag.ContinueOnError)
		row.New(fs, &cli.Console{Err: io.Discard})
		fs.VisitAll(func(f *flag.Flag) {
			_, err := cli.Parse(fs, []string{"-" + f.Name + "=90%"})
			if err == nil {
				return
			}
			if first, _, _ := strings.Cut(err.Error(), "\n"); goterms.Find(first) != "" {
				t.Errorf("%s: %s", row.Name, first)
			}
		})
	}
}
