package simulation

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/cmd/lictor/command/kv"
)

func (s *simulation) setUpKVHistory() {
	for _, prefix := range []string{"data/", "config/", tenantPrefix} {
		for _, dc := range s.datacenters() {
			s.mustRequest(s.nodes[0], "PUT", "/v1/kv-history/settings/"+prefix+"?dc="+dc, "{}")
		}
	}
}

// readKeyHistory takes the newest revision of a key for a read of its value.
func (c *client) readKeyHistory(p *process, dc string) bool {
	key := pick(c.rng, keys)
	e := c.history.begin(p, event{action: read, dc: dc, key: key, query: "/v1/kv/" + key + "?history&dc=" + dc})
	var result struct{ Revisions []struct{ Value []byte } }
	if !p.request("GET", e.query, "").decode(&result) {
		return false
	}
	if len(result.Revisions) > 0 {
		e.value = string(result.Revisions[0].Value)
	}
	c.history.end(e, succeeded)
	return true
}

// A tree is a prefix that one client damages and rolls back.
type tree struct {
	*client
	prefix string
	broken bool // a request has failed, so that a write may still arrive
}

// damages change a tree.
var damages = []func(t *tree){
	func(t *tree) { t.send("PUT", "/v1/txn", setKeys(t.someKeys(100), t.unique())) },
	func(t *tree) {
		t.send("PUT", "/v1/kv/"+t.someKeys(1)[0], strings.Repeat(t.unique(), 1+t.rng.IntN(20<<10)))
	},
	func(t *tree) { t.send("DELETE", "/v1/kv/"+t.prefix+fmt.Sprint(t.rng.IntN(3))+"?recurse", "") },
	func(t *tree) { t.send("PUT", "/v1/kv/"+t.prefix+"temporary?ttl=1h", t.unique()) },
	(*tree).changeLockHolder,
}

// damageAndRollBack uses one tree until a request for it fails, and then starts another.
func (c *client) damageAndRollBack() {
	for c.pause(0, 3*time.Second) {
		t := &tree{client: c, prefix: "config/" + c.unique() + "/"}
		for !t.broken && c.pause(0, 3*time.Second) {
			t.damage()
			target, index := t.read()
			c.pause(0, 15*time.Second)
			t.damage()
			t.rollBack(target, index)
		}
	}
}

func (t *tree) send(method, path, body string) response {
	r := t.anyLocalAgent().request(method, path, body)
	t.broken = t.broken || (!r.ok() && r.status != http.StatusNotFound)
	return r
}

func (t *tree) someKeys(most int) (keys []string) {
	for _, n := range t.rng.Perm(300)[:1+t.rng.IntN(most)] {
		keys = append(keys, fmt.Sprintf("%s%03d", t.prefix, n))
	}
	return keys
}

func (t *tree) damage() {
	for range 1 + t.rng.IntN(3) {
		pick(t.rng, damages)(t)
	}
}

// changeLockHolder passes a lock to a new session, which writes its own ID as the value.
func (t *tree) changeLockHolder() {
	rows, _ := t.read()
	if old := rows[t.prefix+"leader"].Session; old != "" {
		t.send("PUT", "/v1/kv/"+t.prefix+"leader?release="+old, old)
	}
	var session struct{ ID string }
	if t.send("PUT", "/v1/session/create", `{"Node": "external", "NodeChecks": []}`).decode(&session) {
		t.send("PUT", "/v1/kv/"+t.prefix+"leader?acquire="+session.ID, session.ID)
	}
}

func (t *tree) read() (rows map[string]kvRow, index string) {
	var list []kvRow
	r := t.send("GET", "/v1/kv/"+t.prefix+"?recurse", "")
	r.decode(&list)
	return rowsByKey(list), r.header.Get("X-Consul-Index")
}

// rollBack runs the command and judges its result. Sometimes the tree changes again while the command waits for confirmation.
func (t *tree) rollBack(target map[string]kvRow, index string) {
	restores := t.restores.Load()
	before, _ := t.read()
	if t.broken || len(target) == 0 {
		return
	}
	code, output := t.runRollback(t.anyLocalAgent(), operatorToken, t.prefix, index, func() {
		if t.oneIn(6) {
			t.damage()
			before, _ = t.read()
		}
	})
	lastLine := output[1+strings.LastIndex(strings.TrimSpace(output), "\n"):]
	t.require(operatorWorks, code != cli.ExitFailure || !strings.Contains(lastLine, "quota"), "a quota stops a rollback: %s", lastLine)
	after, _ := t.read()
	if t.broken = t.broken || code == cli.ExitFailure; t.broken || restores%2 == 1 || t.restores.Load() != restores {
		return
	}
	fault := judgeRollback(target, before, after, code, output)
	t.require(rollbackIsExact, fault == "", "%s; the rollback to index %s exits with %d and prints:\n%s", fault, index, code, output)
}

// judgeRollback returns what is wrong with the result of a rollback, or "".
func judgeRollback(target, before, after map[string]kvRow, code int, output string) string {
	same := func(a, b kvRow) bool { return a.Key == b.Key && string(a.Value) == string(b.Value) }
	all := slices.Concat(slices.Collect(maps.Keys(target)), slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after)))
	slices.Sort(all)
	for _, key := range slices.Compact(all) {
		want, old, got := target[key], before[key], after[key]
		named := strings.Contains(output, "  "+key+"\n") || (code != 0 && strings.Contains(output, "further keys may differ"))
		live := want.Session != "" || want.TTL != "" || old.Session != "" || old.TTL != ""
		switch {
		case old.Session != "" && !same(old, got):
			return key + " was changed under the session that holds it"
		case want.TTL != "" && got.Key != "" && got.TTL == "":
			return key + " was temporary, and is now permanent"
		case same(want, got):
		case same(want, old):
			return key + " was right, and is now wrong"
		case !named:
			return key + " differs from the target, and the command does not name it"
		case code == 0 && !live:
			return key + " differs from the target, and the command succeeds"
		}
	}
	return ""
}

// runRollback runs "lictor kv rollback -recurse" against an agent. It calls meanwhile before it confirms the plan.
func (s *simulation) runRollback(n *node, secret, prefix, index string, meanwhile func()) (code int, output string) {
	var out strings.Builder
	console := &cli.Console{Name: "lictor", In: confirmation(meanwhile), Out: &out, Err: &out, Getenv: func(string) string { return "" },
		Transport: n.process.Load()}
	commands := []cli.Command{{}, {Name: "rollback", New: kv.NewRollback}}
	code = cli.Run(context.Background(), console, commands, nil, []string{"rollback", "-recurse", "-to=" + index, "-token=" + secret, prefix})
	s.history.remark("the rollback of %s to index %s exits with %d", prefix, index, code)
	return code, out.String()
}

// A confirmation is standard input that calls a function and then answers yes.
type confirmation func()

func (f confirmation) Read(b []byte) (int, error) {
	f()
	return copy(b, "yes\n"), nil
}

// RoundTrip sends a request of the CLI to the agent.
func (p *process) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	request, w := httptest.NewRequest(r.Method, r.URL.RequestURI(), r.Body), httptest.NewRecorder()
	request.Header = r.Header
	if !p.serve(ctx, w, request) {
		return nil, io.ErrUnexpectedEOF
	}
	return w.Result(), nil
}
