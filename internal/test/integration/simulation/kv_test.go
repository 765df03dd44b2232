package simulation

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
)

type kvRow struct {
	Key, Session string
	TTL          string
	Value        []byte
	ModifyIndex  uint64
}

// value is the row's value in the model, which for a lock is its holder.
func (r kvRow) value() string { return cmp.Or(r.Session, string(r.Value)) }

func rowsByKey(list []kvRow) map[string]kvRow {
	rows := map[string]kvRow{}
	for _, row := range list {
		rows[row.Key] = row
	}
	return rows
}

// setKeys returns a transaction that writes up to 128 keys.
func setKeys(keys []string, value string) string {
	type op struct {
		Verb, Key string
		Value     []byte
	}
	var ops []struct{ KV op }
	for _, key := range keys {
		ops = append(ops, struct{ KV op }{op{"set", key, []byte(value)}})
	}
	body, _ := json.Marshal(ops) // cannot fail for these types
	return string(body)
}

// A kvRead reads one key, or all of the workload's if key is "". With an index, it is a blocking query.
type kvRead struct{ dc, key, mode, index string }

// readKV sends a read and records it.
func (s *simulation) readKV(ctx context.Context, p *process, q kvRead) (rows map[string]kvRow, index string, ok bool) {
	e := event{action: read, dc: q.dc, key: q.key, mode: q.mode, query: "/v1/kv/" + q.key + "?dc=" + q.dc}
	if q.key == "" {
		e.query = "/v1/kv/data/?recurse&dc=" + q.dc
	}
	path, timeout := e.query+"&"+q.mode, requestTimeout
	if q.index != "" {
		path, timeout, e.mode = path+"&wait=10m&index="+q.index, watchTimeout, "blocking "+cmp.Or(q.mode, "default")
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	e = s.history.begin(p, e)
	r := p.requestContext(ctx, "GET", path, "")
	var list []kvRow
	if r.status != http.StatusNotFound && !r.decode(&list) {
		return nil, "", false
	}
	rows = rowsByKey(list)
	s.recordRows(e, rows)
	return rows, r.header.Get("X-Consul-Index"), true
}

// recordRows records a read of e.key, or of each key if that is "".
func (s *simulation) recordRows(e event, rows map[string]kvRow) {
	read := []string{e.key}
	if e.key == "" {
		read = append([]string{pairKey, lockKey}, keys...)
		if pair, twin := rows[pairKey].value(), rows[twinKey].value(); pair != twin {
			s.Errorf("violated: transactions are atomic: %q and %q in\n%s", pair, twin, e)
		}
	}
	for _, key := range read {
		e.key, e.value, e.index = key, rows[key].value(), rows[key].ModifyIndex
		s.history.end(e, succeeded)
	}
}
