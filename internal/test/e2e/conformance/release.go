package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
)

// An exemption is a line of the list of accepted changes: SCENARIO | STEP | PATH | REASON.
type exemption struct {
	location
	// varies is set by a reason that starts with "varies:". The path differs between runs of one binary, so the line is never
	// stale while its step exists, and it covers the paths below it.
	varies bool
}

func parseExemptions(text string) (list []exemption, err error) {
	for i, line := range strings.Split(text, "\n") {
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}
		columns := strings.SplitN(line, " | ", 4)
		if len(columns) < 4 || strings.TrimSpace(columns[3]) == "" {
			return nil, fmt.Errorf("line %d: want SCENARIO | STEP | PATH | REASON", i+1)
		}
		for step := range strings.SplitSeq(columns[1], ",") {
			list = append(list, exemption{location{columns[0], step, columns[2]}, strings.HasPrefix(columns[3], "varies:")})
		}
	}
	return list, nil
}

func (e exemption) covers(c change) bool {
	if e.scenario != c.scenario || e.step != c.step {
		return false
	}
	below := strings.HasPrefix(c.path, e.path+".") || strings.HasPrefix(c.path, e.path+"[")
	return c.path == e.path || (e.varies && below)
}

// checkChanges returns a line for each change that is not exempt, and for each exemption that covers nothing.
func checkChanges(release, build map[string]transcript, exemptions []exemption) (problems []string) {
	used := map[exemption]bool{}
	for _, c := range findChanges(release, build) {
		exempt := false
		for _, e := range exemptions {
			if e.covers(c) {
				used[e], exempt = true, true
			}
		}
		if !exempt {
			problems = append(problems, fmt.Sprintf("unlisted change: %s\n    %s", c.location, c.detail))
		}
	}
	for _, e := range exemptions {
		if !used[e] && !(e.varies && release[e.scenario].hasStep(e.step)) {
			problems = append(problems, fmt.Sprintf("no longer differs; remove from the list: %s", e.location))
		}
	}
	return problems
}

// compareWithRelease compares two directories written by -responses, prints the problems, and fails if there are any.
func compareWithRelease(releaseDir, buildDir, listFile string) error {
	release, err := loadTranscripts(releaseDir)
	if err != nil {
		return err
	}
	build, err := loadTranscripts(buildDir)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(listFile)
	if err != nil {
		return err
	}
	exemptions, err := parseExemptions(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", listFile, err)
	}
	responses := 0
	for _, t := range release {
		responses += len(t.Responses)
	}
	if responses == 0 {
		return errors.New("the release has no responses to compare")
	}
	if len(release) != len(build) {
		return fmt.Errorf("the release ran %d scenarios and this build %d", len(release), len(build))
	}
	problems := checkChanges(release, build, exemptions)
	for _, problem := range problems {
		fmt.Println(problem)
	}
	fmt.Printf("compared %d responses of %d scenarios with the release\n", responses, len(release))
	if len(problems) > 0 {
		return fmt.Errorf("%d problems: restore the behavior of the release, or update %s", len(problems), listFile)
	}
	return nil
}
