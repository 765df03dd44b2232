package httpapi

import (
	"lictor/httpapi/spec"
	"lictor/internal/session"
	"lictor/internal/txn"
	"lictor/kv"
	"lictor/kv/history"
	"lictor/kv/revision"
)

const kvListACL = "Filtered by `key:read`. Needs `key:list` on the prefix if `acl.enable_key_list_policy` is set."

var (
	noteParam  = spec.String("note", "A change note of up to 256 bytes, which KV history stores.")
	afterParam = spec.String("after", "Continue after this key: the `Next` of the previous response.")
)

// A sessionRequest lists the fields that a client may set in a new session. See decodeSession.
type sessionRequest struct {
	Name          string
	Node          string
	NodeChecks    []string               // IDs of the node checks whose failure ends the session
	ServiceChecks []session.ServiceCheck // service checks whose failure ends the session
	Checks        []string               // legacy field for both kinds of check
	LockDelay     lockDelay              // how long its keys cannot be locked after the session ends; at most a minute
	Behavior      string                 // what happens to its keys when the session ends: release (the default) or delete
	TTL           string                 // a duration; the session ends unless it is renewed in time
}

func kvRoutes(s *Server) []route {
	h := kvHandler{s}
	revisions := kvHistoryHandler{s}
	transactions := txnHandler{s}
	return []route{
		on("/v1/kv/", bind(get, h.get, spec.Operation{
			Path:       "{key}",
			Summary:    "Read a key, or list a prefix. Returns an array with one entry, or 404 if nothing matches.",
			Permission: "`key:read`. Lists are filtered, and need `key:list` on the prefix if `acl.enable_key_list_policy` is set.",
			Features:   spec.Read,
			Params: []spec.Param{
				spec.Flag("recurse", "Return every entry whose key starts with the path."),
				spec.String("filter", "With `recurse`, only the entries that [match this expression](api.md#filtering). Excludes `keys`."),
				spec.Flag("keys", "Return only the key names under the prefix."),
				spec.String("separator", "With `keys`, cut each name after the first separator that follows the prefix."),
				spec.String("seperator", "Alias of `separator`."),
				spec.Flag("raw", "Return the value alone, without JSON or base64."),
				spec.Flag("history", "Return the key's revisions, newest first."),
				spec.Int("revision", "Return the revision written at this index."),
			},
			Response: []*kv.Entry{},
			Variants: []spec.Variant{
				{Status: 200, When: "With `keys`", Body: []string{}},
				{Status: 200, When: "With `raw`", Body: spec.Text},
				{Status: 200, When: "With `history`", Body: history.Key{}},
				{Status: 200, When: "With `revision`", Body: revision.Revision{}},
			},
		}), bind(put, h.put, spec.Operation{
			Path: "{key}",
			Summary: "Write a key. The body is the value. Returns `false` if the condition of `cas`, `acquire` or `release` fails. Those three exclude " +
				"each other.",
			Permission: "`key:write`.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.Int("flags", "A number to store with the key."),
				spec.Int("cas", "Write only if this is the key's `ModifyIndex`. With 0, write only if the key does not exist."),
				spec.String("acquire", "Lock the key for this session ID."),
				spec.String("release", "Release the lock of this session ID."),
				spec.String("ttl", "Delete the key after this duration, from `1s` to `24h`."),
				noteParam,
			},
			Request:  spec.Binary,
			Response: true,
		}), bind(del, h.delete, spec.Operation{
			Path:       "{key}",
			Summary:    "Delete a key or a prefix. Deleting a missing key succeeds.",
			Permission: "`key:write`. With `recurse`, on every key under the prefix.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.Flag("recurse", "Delete every key that starts with the path. A request with `filter` is refused."),
				spec.Int("cas", "Delete only if this is the key's `ModifyIndex`. Excludes `recurse`."),
				noteParam,
			},
			Response: true,
		})),
		on("/v1/kv-list/", bind(get, h.details, spec.Operation{
			Path:       "{prefix}",
			Summary:    "List keys with their size, lock and last change, without values.",
			Permission: kvListACL,
			Features:   spec.Read,
			Params:     []spec.Param{spec.String("separator", "Group keys into folders at this separator.")},
			Response:   []kv.Details{},
		})),
		on("/v1/kv-search/", bind(get, h.search, spec.Operation{
			Path:       "{prefix}",
			Summary:    "Search key names and values. A search stops after about a second. If `Next` is set, pass it as `after` to continue.",
			Permission: kvListACL,
			Features:   spec.Datacenter | spec.Consistency,
			Params: []spec.Param{
				spec.String("q", "The text to find.").Required(),
				spec.Int("limit", "The maximum number of matches: 100 by default, at most 1,000."),
				afterParam,
			},
			Response: kv.SearchResult{},
		})),
		on("/v1/txn", bind(put, transactions.apply, spec.Operation{
			Summary: "Run KV, node, service, check and session operations atomically. Each array element holds one operation, up to 128. The `Verb` of a " +
				"KV operation is `set`, `cas`, `lock`, `unlock`, `get`, `get-or-empty`, `get-tree`, `check-index`, `check-session`, " +
				"`check-not-exists`, `delete`, `delete-tree` or `delete-cas`. Nodes, services and checks have `set`, `cas`, `get`, `delete` and " +
				"`delete-cas`, and sessions only `delete`. Consistency modes apply to read-only transactions.",
			Permission: "As for each operation alone, such as `key:write`, `node:write`, `service:write` or `session:write`. A denial is a 409.",
			Features:   spec.Datacenter | spec.Consistency,
			Params:     []spec.Param{noteParam},
			Request:    txn.Ops{},
			Response:   txn.Response{},
			Variants: []spec.Variant{
				{Status: 200, When: "For a read-only transaction", Body: txn.ReadResponse{}},
				{Status: 409, When: "An operation failed, and none was applied", Body: txn.ReadResponse{}},
			},
		})),
		on("/v1/kv-history/settings", bind(get, revisions.settings, spec.Operation{
			Summary:    "List the prefixes that have [history](kv-history.md), with their limits and usage.",
			Permission: "Filtered by `key:read` on each prefix. With `operator:read`, all are listed.",
			Features:   spec.Read,
			Response:   []*revision.Setting{},
		})),
		on("/v1/kv-history/settings/", bind(put, revisions.enable, spec.Operation{
			Path:       "{prefix}",
			Summary:    "Enable history for a prefix, or change its limits. The body is optional, and a limit of zero counts as omitted.",
			Permission: "`operator:write`, and `key:write` on the whole prefix.",
			Features:   spec.Datacenter,
			Request:    spec.Optional{Body: revision.Setting{}},
			Response:   true,
		}), bind(del, revisions.disable, spec.Operation{
			Path:       "{prefix}",
			Summary:    "Disable history for a prefix.",
			Permission: "`operator:write`, and `key:write` on the whole prefix.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/kv-history/deleted/", bind(get, revisions.deleted, spec.Operation{
			Path:       "{prefix}",
			Summary:    "List the deletion of each key that can be restored.",
			Permission: kvListACL,
			Features:   spec.Read,
			Response:   []*revision.Revision{},
		})),
		on("/v1/kv-history/rollback/", bind(put, revisions.rollback, spec.Operation{
			Path:       "{key}",
			Summary:    "Write an earlier revision of a key again. Returns `false` if `cas` does not match.",
			Permission: "`key:write`.",
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.Int("revision", "The index of the revision.").Required(),
				spec.Int("cas", "The key's current `ModifyIndex`, or 0 if it is deleted.").Required(),
				noteParam,
			},
			Response: true,
		})),
		on("/v1/kv-history/revisions/", bind(del, revisions.purge, spec.Operation{
			Path:       "{key}",
			Summary:    "Purge the history of a key.",
			Permission: "`key:write`. With `recurse`, on every key under the prefix.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{spec.Flag("recurse", "Purge every key that starts with the path. A request with `filter` is refused.")},
			Response:   true,
		})),
		on("/v1/kv-history/plan/", bind(get, revisions.plan, spec.Operation{
			Path:       "{prefix}",
			Summary:    "List the changes that would [roll a prefix back](kv-history.md#roll-back-a-prefix). Changes nothing.",
			Permission: kvListACL,
			Features:   spec.Datacenter,
			Params: []spec.Param{
				spec.String("to", "The target: a Raft index or an RFC 3339 time.").Required(),
				spec.String("live", "For keys of live processes: `skip` or `include`. If omitted, they are listed in `Unreachable`."),
				spec.Int("limit", "The maximum number of keys: 1,000 by default."),
				afterParam,
			},
			Response: history.Plan{},
		})),
		on("/v1/kv-history/apply", bind(put, revisions.apply, spec.Operation{
			Summary:    "Apply up to 1,000 changes of a plan. Keys that changed since the plan are returned in `Conflicts`.",
			Permission: "`key:write` on each key.",
			Features:   spec.Datacenter,
			Params:     []spec.Param{noteParam},
			Request:    history.Restore{},
			Response:   history.Restored{},
		})),
	}
}

func sessionRoutes(s *Server) []route {
	h := sessionHandler{s}
	return []route{
		on("/v1/session/create", bind(put, h.create, spec.Operation{
			Summary: "Create a session. The body is optional. By default the session is on this agent's node, depends on `serfHealth` and has a " +
				"`LockDelay` of 15 s.",
			Permission: "`session:write` on the node.",
			Features:   spec.Datacenter,
			Request:    spec.Optional{Body: sessionRequest{}},
			Response:   createdID{},
		})),
		on("/v1/session/destroy/", bind(put, h.destroy, spec.Operation{
			Path:       "{id}",
			Summary:    "Destroy a session. Its keys are released or deleted, according to its `Behavior`.",
			Permission: "`session:write` on the session's node.",
			Features:   spec.Datacenter,
			Response:   true,
		})),
		on("/v1/session/renew/", bind(put, h.renew, spec.Operation{
			Path:       "{id}",
			Summary:    "Restart a session's TTL. Returns 404 if the session has ended.",
			Permission: "`session:write` on the session's node.",
			Features:   spec.Datacenter,
			Response:   []*session.Session{},
		})),
		on("/v1/session/info/", bind(get, h.info, spec.Operation{
			Path:       "{id}",
			Summary:    "Read a session. The array is empty if it does not exist.",
			Permission: "Filtered by `session:read` on the node.",
			Features:   spec.Read,
			Response:   []*session.Session{},
		})),
		on("/v1/session/list", bind(get, h.list, spec.Operation{
			Summary:    "List all sessions.",
			Permission: "Filtered by `session:read` on the node.",
			Features:   spec.Read,
			Response:   []*session.Session{},
		})),
		on("/v1/session/node/", bind(get, h.node, spec.Operation{
			Path:       "{node}",
			Summary:    "List the sessions of a node.",
			Permission: "Filtered by `session:read` on the node.",
			Features:   spec.Read,
			Response:   []*session.Session{},
		})),
	}
}

func watchRoutes(s *Server) []route {
	h := newWatchHandler(s)
	return []route{
		on("/v1/watch", bind(get, h.stream, spec.Operation{
			Summary:    "[Stream changes](../guides/watch.md) as server-sent events. Give 1 to 64 selectors. An unknown parameter is an error.",
			Permission: "As for the equivalent reads: `key:read`, `node:read` and `service:read`.",
			Features:   spec.Datacenter | spec.Consistency | spec.Filter,
			Params: []spec.Param{
				spec.String("key", "Selects a key.").Repeated(),
				spec.String("prefix", "Selects the keys under a prefix.").Repeated(),
				spec.String("service", "Selects the instances of a service, with their health.").Repeated(),
				spec.Flag("services", "Selects the service names."),
				spec.String("node", "Selects a node with its instances.").Repeated(),
				spec.Flag("nodes", "Selects all nodes."),
				spec.String("checks", "Selects the checks in a state: `any`, `passing`, `warning` or `critical`.").Repeated(),
				spec.String("node-checks", "Selects the checks of a node.").Repeated(),
				spec.String("service-checks", "Selects the checks of a service.").Repeated(),
				tagParam,
				passingParam,
				spec.String("last-event-id", "Resume after this event, like the `Last-Event-ID` header."),
			},
			Response: spec.Media("text/event-stream"),
		})),
	}
}
