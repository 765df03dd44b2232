package intentionmodel

import (
	"math/rand/v2"
	"slices"
	"strings"

	"lictor/internal/mesh/configentry"
)

// A Request is a Call as it is sent. Applications can read it in more than one way.
type Request struct {
	Call             // its Path is what an application makes of Target that merges slashes, decodes escapes and drops parameters
	Target    string // the path as it is sent
	Forwarded string // the path that must reach the application: Target without plain dot segments and needless escapes
	OtherTeam string // a second line of the header "team"; "" if there is none
}

// TeamLines returns the lines of the header "team".
func (r Request) TeamLines() []string {
	return slices.DeleteFunc([]string{r.Team, r.OtherTeam}, func(line string) bool { return line == "" })
}

// RandomRequest returns a RandomCall with one of the spellings of its path, and sometimes with a repeated header.
func RandomRequest(r *rand.Rand) Request {
	c := RandomCall(r)
	path, last := c.Path, strings.LastIndex(c.Path, "/")
	withLastSlash := func(spelling string) string { return path[:last] + spelling + path[last+1:] }
	request := Request{Call: c}
	if r.IntN(4) == 0 {
		request.Target, request.Forwarded = Pick(r, path, "/a/.."+path, "/."+path, "/a/%2e%2E"+path, strings.Replace(path, "a", "%61", 1)), path
	} else {
		request.Target = Pick(r, path, path, "/"+path, withLastSlash("//"), withLastSlash("/%2F"), withLastSlash("/%5c"), withLastSlash("/;v=1/"),
			path+";v=1", strings.Replace(path, "a/", "a%2f", 1), strings.Replace(path, ":", "%3A", 1),
			"/a/..%2F"+path[1:], "/a/..%3B"+path, "/a%2F.."+path)
		request.Forwarded = request.Target
	}
	if c.Team != "" && r.IntN(3) == 0 {
		request.OtherTeam = Pick(r, slices.DeleteFunc([]string{"blue", "red", "green"}, func(team string) bool { return team == c.Team })...)
	}
	return request
}

// A Verdict is what a proxy must do with a request.
type Verdict string

// The verdicts.
const (
	Arrives Verdict = "arrives"
	Denied  Verdict = "denied"
	Either  Verdict = "either" // the request is ambiguous, and a proxy may deny it to be safe
)

// Decide requires a denial if the policy denies any reading of a request. It requires that the request arrives if it is allowed, and
// no criterion tells its readings apart.
func (p Policy) Decide(r Request) Verdict {
	var permissions []*configentry.Permission
	if matching := p.matching(r.Source); len(matching) > 0 {
		permissions = matching[0].Permissions
	}
	lines := r.TeamLines()
	if len(lines) > 1 && slices.ContainsFunc(permissions, passesSomeLines) {
		return Either
	}
	if slices.ContainsFunc(r.readings(lines...), func(c Call) bool { return !p.Allows(true, c) }) {
		return Denied
	}
	readings := r.readings(append(lines, strings.Join(lines, ","))...)
	for _, permission := range permissions {
		matches := meaning(permission.HTTP)
		differs := slices.ContainsFunc(readings, func(c Call) bool { return matches(c) != matches(r.Call) })
		if differs || (permission.MatchesPaths() && permission.HTTP.PathPrefix != "/" && strings.Contains(r.Forwarded, "..")) {
			return Either
		}
	}
	return Arrives
}

// readings combines each reading of the path with each value of the header.
func (r Request) readings(teams ...string) (all []Call) {
	if len(teams) == 0 {
		teams = []string{""}
	}
	for _, path := range []string{r.Path, r.Forwarded} {
		for _, team := range teams {
			c := r.Call
			c.Path, c.Team = path, team
			all = append(all, c)
		}
	}
	return all
}

// passesSomeLines is the exception for Envoy, which can require a value of every line of a header only if that value is exact.
func passesSomeLines(p *configentry.Permission) bool {
	return slices.ContainsFunc(configentry.OrZero(p.HTTP).Header, func(h configentry.HeaderPermission) bool {
		return h.Exact == "" && !h.Present && (p.JWT != nil || (p.Action == "allow") != h.Invert)
	})
}
