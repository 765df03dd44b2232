// Command style reports Go lines that are too long, or that mix && and || without parentheses. Run it in the repository's root.
//
// Code that is older than these rules is exempt through a baseline, which lists how many findings each file may have. The numbers
// can only go down: after fixing or removing such code, run the command with -update. It needs no git history.
package main

import (
	"flag"
	"fmt"
	"os"
)

const baselinePath = ".ci/style-baseline"

func main() {
	update := flag.Bool("update", false, "lower the counts in "+baselinePath+" to the current ones")
	flag.Parse()
	problems, err := run(*update)
	if err != nil {
		problems = append(problems, "style: "+err.Error())
	}
	for _, problem := range problems {
		fmt.Fprintln(os.Stderr, problem)
	}
	if len(problems) > 0 {
		os.Exit(1)
	}
}

// run checks the working directory, and returns one message per problem.
func run(update bool) (problems []string, err error) {
	found, err := scan(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(baselinePath)
	if err != nil {
		return nil, err
	}
	allowed, err := parseBaseline(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", baselinePath, err)
	}
	if update {
		allowed.lower(found)
		err = os.WriteFile(baselinePath, []byte(allowed.String()), 0o644)
	}
	return allowed.compare(found), err
}
