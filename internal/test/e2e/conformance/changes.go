package main

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A location names a part of a response. The path is "setup", "status", "header NAME" or a JSON path.
type location struct{ scenario, step, path string }

func (l location) String() string { return l.scenario + " | " + l.step + " | " + l.path }

// A change can break a program that was written against the release.
type change struct {
	location
	detail string
}

// findChanges compares the transcripts of a release with those of this build.
func findChanges(release, build map[string]transcript) (changes []change) {
	for _, scenario := range slices.Sorted(maps.Keys(release)) {
		before, after := release[scenario], build[scenario]
		setup := location{scenario, "0", "setup"}
		switch {
		case before.SetupError != "":
			changes = append(changes, change{setup, "not compared, because the release did not start: " + before.SetupError})
			continue
		case after.SetupError != "":
			changes = append(changes, change{setup, "this build did not start: " + after.SetupError})
			continue
		}
		for _, step := range slices.Sorted(maps.Keys(before.Responses)) {
			c := comparison{scenario: scenario, step: strconv.Itoa(step), request: before.Responses[step].Request}
			c.responses(before.Responses[step], after.Responses[step])
			changes = append(changes, c.changes...)
		}
	}
	return changes
}

// A comparison collects the changes of one step.
type comparison struct {
	scenario, step, request string
	changes                 []change
}

func (c *comparison) report(path, detail string) {
	c.changes = append(c.changes, change{location{c.scenario, c.step, path}, c.request + ": " + detail})
}

// responses compares two responses to one request. after is the zero value if the step did not run.
func (c *comparison) responses(before, after response) {
	// Scripts branch on every exit code: intention check exits with 1 for a denial, and with 2 for an error.
	exitChanged := before.Exited && before.Outcome != after.Outcome
	broken := exitChanged || (before.Succeeded && !after.Succeeded)
	switch {
	case broken && after.Outcome == "":
		c.report("status", "was "+before.Outcome+", now not run")
		return
	case broken:
		c.report("status", fmt.Sprintf("was %s, now %s: %s", before.Outcome, after.Outcome, short(after.Body)))
		return
	case !before.Succeeded && before.Outcome != after.Outcome:
		return // Equal failures are compared, because programs read them: the index of a 404, or the errors of a transaction.
	}
	for _, name := range slices.Sorted(maps.Keys(before.Headers)) {
		if _, ok := after.Headers[name]; !ok {
			c.report("header "+name, "disappeared")
		}
	}
	switch {
	case before.HasBody && !after.HasBody:
		c.report("$", "disappeared")
	case before.HasBody:
		c.values("$", []any{before.Body}, []any{after.Body})
	}
}

// values compares all values that the two responses have at one path. The elements of a list share the path [*], because their
// order may vary.
func (c *comparison) values(path string, before, after []any) {
	if len(before) == 0 {
		return
	}
	if len(after) == 0 {
		c.report(path, "disappeared")
		return
	}
	was, now := groupByType(before), groupByType(after)
	if typeNames(was) != typeNames(now) {
		c.report(path, "was "+typeNames(was)+", now "+typeNames(now))
	}
	if len(now["list"]) > 0 {
		c.values(path+"[*]", elementsOf(was["list"]), elementsOf(now["list"]))
	}
	if len(now["object"]) > 0 {
		c.objects(path, was["object"], now["object"])
	}
}

func (c *comparison) objects(path string, before, after []any) {
	was, now := fieldsOf(before), fieldsOf(after)
	for _, name := range slices.Sorted(maps.Keys(was)) {
		// Objects that are new in the list need not have the field, so fewer values must also mean more objects without one.
		lacked, lack := len(before)-len(was[name]), len(after)-len(now[name])
		if len(now[name]) > 0 && len(now[name]) < len(was[name]) && lack > max(lacked, 0) {
			c.report(path+"."+name, "disappeared from some elements")
		}
		c.values(path+"."+name, was[name], now[name])
	}
}

func groupByType(values []any) map[string][]any {
	groups := map[string][]any{}
	for _, value := range values {
		name := "number"
		switch value.(type) {
		case nil:
			name = "null"
		case bool:
			name = "boolean"
		case string:
			name = "string"
		case []any:
			name = "list"
		case map[string]any:
			name = "object"
		}
		groups[name] = append(groups[name], value)
	}
	return groups
}

func typeNames(groups map[string][]any) string {
	return strings.Join(slices.Sorted(maps.Keys(groups)), " or ")
}

func elementsOf(lists []any) (elements []any) {
	for _, list := range lists {
		elements = append(elements, list.([]any)...)
	}
	return elements
}

// fieldsOf returns the values of the objects by key. Generated IDs and ports in keys become placeholders.
func fieldsOf(objects []any) map[string][]any {
	fields := map[string][]any{}
	for _, object := range objects {
		for key, value := range object.(map[string]any) {
			key = uuidRE.ReplaceAllString(key, "<uuid>")
			key = portRE.ReplaceAllString(key, "<port>")
			fields[key] = append(fields[key], value)
		}
	}
	return fields
}
