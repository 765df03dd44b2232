package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestVersion(t *testing.T) {
	if _, date := revision(); date < "2000" {
		t.Errorf("an unstamped binary has the build date %q", date)
	}
	commit, date := revision()
	pretty := fmt.Sprintf("Consul v1.21.4 (compatible; this is Lictor v%s)\nRevision %s\nBuild Date %s\nProtocol 2 spoken by default, understands 2 to 3 "+
		"(agent will automatically use protocol >2 when speaking to compatible agents)\n", lictorVersion, commit, date)
	pretty = strings.Replace(pretty, "Revision \n", "", 1)
	json := fmt.Sprintf(`{"Version":"1.21.4","Revision":%q,"Prerelease":"","BuildDate":%q,"RPC":{"Default":2,"Min":2,"Max":3},"LictorVersion":%q}`+"\n",
		commit, date, lictorVersion)
	for line, want := range map[string]string{"version": pretty, "--version": pretty, "version -format=json": json} {
		if code, got, _ := invoke(strings.Fields(line)...); code != 0 || got != want {
			t.Errorf("%s: exit %d, output %q, want %q", line, code, got, want)
		}
	}
}

func TestMergeStamps(t *testing.T) {
	git, file := stamp{"0123456789abcdef", "2026-03-01T01:00:00+02:00"}, stamp{date: "2026-05-01T00:00:00Z"}
	for name, c := range map[string]struct{ first, want stamp }{
		"commit":       {git, stamp{"01234567", "2026-02-28T23:00:00Z"}},
		"no metadata":  {stamp{}, file},
		"placeholders": {stamp{"$Format:%H$", "$Format:%cI$"}, file},
		"invalid date": {stamp{"abc", "today"}, stamp{"abc", file.date}},
	} {
		if commit, date := mergeStamps(c.first, file); (stamp{commit, date}) != c.want {
			t.Errorf("%s: got %q %q, want %v", name, commit, date, c.want)
		}
	}
}
