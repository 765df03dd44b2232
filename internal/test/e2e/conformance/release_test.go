package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func httpResult(status int, body string, headers ...string) *result {
	res := &result{kind: "http", status: status, raw: []byte(body), headers: map[string]string{}}
	for _, name := range headers {
		res.headers[name] = "1"
	}
	return res
}

func okResult(body string) *result { return httpResult(200, body) }

func cliResult(exit int, stdout string) *result {
	return &result{kind: "cli", exit: exit, stdout: []byte(stdout)}
}

func dnsResult(rcode string, extra ...dns.RR) *result {
	return &result{kind: "dns", rcode: rcode, records: recordsByType(&dns.Msg{Extra: extra})}
}

// oneStep returns the transcripts of a scenario with one step, which did not run if res is nil.
func oneStep(res *result) map[string]transcript {
	t := transcript{Responses: map[int]response{}}
	if res != nil {
		t.Responses[1] = newResponse("request", res)
	}
	return map[string]transcript{"kv/basic": t}
}

func TestFindChanges(t *testing.T) {
	address := &dns.A{Hdr: dns.RR_Header{Name: "a.", Rrtype: dns.TypeA}}
	for name, c := range map[string]struct {
		release, build *result
		paths          string
	}{
		"other values":            {okResult(`{"A":1,"B":"x","C":[true]}`), okResult(`{"A":2.5,"B":"","C":[false,true]}`), ""},
		"new field":               {okResult(`{"A":1}`), okResult(`{"A":1,"B":2}`), ""},
		"new element":             {okResult(`[{"A":1}]`), okResult(`[{"B":1},{"A":1}]`), ""},
		"other order":             {okResult(`[{"A":1},{"B":[]}]`), okResult(`[{"B":[]},{"A":1}]`), ""},
		"filled list":             {okResult(`[]`), okResult(`[1]`), ""},
		"generated keys":          {okResult(`{"aaaaaaa1-0000-4000-8000-000000000001":1}`), okResult(`{"bbbbbbb1-0000-4000-8000-000000000001":1}`), ""},
		"ports in keys":           {okResult(`{"127.0.0.1:20001":1}`), okResult(`{"127.0.0.1:31000":1}`), ""},
		"failure became success":  {httpResult(400, "no"), okResult(`true`), ""},
		"other failure":           {httpResult(500, "no"), httpResult(400, ""), ""},
		"refused":                 {okResult(`{"A":1}`), httpResult(400, "no"), "status"},
		"connection failed":       {okResult(``), &result{err: errors.New("EOF")}, "status"},
		"not run":                 {okResult(``), nil, "status"},
		"missing field":           {okResult(`{"A":{"B":{"C":1}}}`), okResult(`{"A":{}}`), "$.A.B"},
		"missing null field":      {okResult(`{"A":null}`), okResult(`{}`), "$.A"},
		"missing in one element":  {okResult(`[{"A":1},{"A":2}]`), okResult(`[{"A":1},{}]`), "$[*].A"},
		"list became null":        {okResult(`{"A":[],"B":[1]}`), okResult(`{"A":null,"B":null}`), "$.A $.B"},
		"one list became null":    {okResult(`[{"A":[]},{"A":[]}]`), okResult(`[{"A":[]},{"A":null}]`), "$[*].A"},
		"number became string":    {okResult(`[{"A":1}]`), okResult(`[{"A":"1"}]`), "$[*].A"},
		"emptied list":            {okResult(`[{"A":1}]`), okResult(`[]`), "$[*]"},
		"missing body":            {okResult(`null`), okResult(``), "$"},
		"JSON became text":        {okResult(`true`), okResult(`done`), "$"},
		"missing header":          {httpResult(200, "", "Age", "X-Cache"), httpResult(200, "", "X-Cache"), "header Age"},
		"missing header of a 404": {httpResult(404, "", "X-Consul-Index"), httpResult(404, ""), "header X-Consul-Index"},
		"command failed":          {cliResult(0, "done"), cliResult(1, "done"), "status"},
		"other exit code":         {cliResult(2, ""), cliResult(1, ""), "status"},
		"command stopped failing": {cliResult(1, ""), cliResult(0, ""), "status"},
		"failed command not run":  {cliResult(1, ""), nil, "status"},
		"same exit code":          {cliResult(2, ""), cliResult(2, ""), ""},
		"command's wording":       {cliResult(0, "done"), cliResult(0, "Success!"), ""},
		"command's JSON":          {cliResult(0, `{"A":[]}`), cliResult(0, `{"A":null}`), "$.A"},
		"NXDOMAIN":                {dnsResult("NOERROR"), dnsResult("NXDOMAIN"), "status"},
		"missing record":          {dnsResult("NOERROR", address), dnsResult("NOERROR"), "$.extra.A"},
	} {
		var paths []string
		for _, found := range findChanges(oneStep(c.release), oneStep(c.build)) {
			paths = append(paths, found.path)
		}
		if got := strings.Join(paths, " "); got != c.paths {
			t.Errorf("%s: got changes at %q, want %q", name, got, c.paths)
		}
	}
}

func TestAgentThatDoesNotStartIsAChange(t *testing.T) {
	failed, ran := map[string]transcript{"kv/basic": {SetupError: "unknown key"}}, oneStep(okResult(`1`))
	for _, changes := range [][]change{findChanges(failed, ran), findChanges(ran, failed)} {
		if len(changes) != 1 || changes[0].path != "setup" {
			t.Errorf("got %v, want one change of the setup", changes)
		}
	}
}

func TestExemptions(t *testing.T) {
	const unlisted, stale = "unlisted change: kv/basic | 1 | $.A.B", "no longer differs; remove from the list: "
	release, build := oneStep(okResult(`{"A":{"B":[]},"C":1}`)), oneStep(okResult(`{"A":{"B":null},"C":1}`))
	for list, want := range map[string][]string{
		"# nothing\n":                     {unlisted},
		"kv/basic | 1 | $.A.B | why":      nil,
		"kv/basic | 1,2 | $.A.B | why":    {stale + "kv/basic | 2 | $.A.B"},
		"kv/other | 1 | $.A.B | why":      {unlisted, stale + "kv/other | 1 | $.A.B"},
		"kv/basic | 1 | $.A | why":        {unlisted, stale + "kv/basic | 1 | $.A"},
		"kv/basic | 1 | $.A | varies: by": nil,
		"kv/basic | 1 | $.C | varies: by": {unlisted},
		"kv/basic | 2 | $.C | varies: by": {unlisted, stale + "kv/basic | 2 | $.C"},
	} {
		exemptions, err := parseExemptions(list)
		if err != nil {
			t.Fatal(err)
		}
		got := checkChanges(release, build, exemptions)
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("%q: got %q, want %q", list, got, want)
		}
	}
	for _, list := range []string{"kv/basic | 1 | $.A", "kv/basic | 1 | $.A | "} {
		if _, err := parseExemptions(list); err == nil {
			t.Errorf("%q was accepted without a reason", list)
		}
	}
}

func TestCompareSavedResponses(t *testing.T) {
	save := func(res *result) string {
		dir := t.TempDir()
		if err := oneStep(res)["kv/basic"].save(dir, "kv/basic"); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	list := filepath.Join(t.TempDir(), "list")
	if err := os.WriteFile(list, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	empty, null := save(okResult(`[]`)), save(okResult(`null`))
	for name, c := range map[string]struct {
		release, build string
		ok             bool
	}{
		"equal":               {null, null, true},
		"changed":             {empty, null, false},
		"release did not run": {t.TempDir(), t.TempDir(), false},
		"build did not run":   {empty, t.TempDir(), false},
	} {
		if err := compareWithRelease(c.release, c.build, list); (err == nil) != c.ok {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
