package top

import (
	"strings"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/txn"
	"lictor/kv"
	"lictor/kv/history"
)

// A Subject is the key prefix and the service that a request is about. Either may be empty.
type Subject struct{ KeyPrefix, Service string }

// prefixLevels limits the folders in a key prefix.
const prefixLevels = 3

// KeySubject returns the subject of a request about a key: the first prefixLevels folders of a key, or fewer if they exceed maxName.
// A key outside any folder stands for itself.
func KeySubject(key string) Subject {
	if key == "" {
		return Subject{KeyPrefix: AllKeys}
	}
	head, end := key[:min(len(key), maxName)], 0
	for range prefixLevels {
		end += strings.IndexByte(head[end:], '/') + 1
	}
	if end == 0 {
		return Subject{KeyPrefix: key}
	}
	return Subject{KeyPrefix: key[:end]}
}

// ServiceSubject returns the subject of a request about a service. Service names are case-insensitive.
func ServiceSubject(name string) Subject {
	if len(name) > maxName {
		return Subject{Service: LongName}
	}
	return Subject{Service: strings.ToLower(name)}
}

// txnSubject returns the first key and the first service of a transaction.
func txnSubject(ops txn.Ops) (s Subject) {
	for _, op := range ops {
		if op.KV != nil && s.KeyPrefix == "" {
			s.KeyPrefix = KeySubject(op.KV.Key).KeyPrefix
		}
		if op.Service != nil && s.Service == "" {
			s.Service = ServiceSubject(op.Service.Service.Service).Service
		}
	}
	return s
}

func registerSubject(r *catalog.Register) Subject {
	switch {
	case r.Service != nil:
		return ServiceSubject(r.Service.Service)
	case r.Check != nil:
		return ServiceSubject(r.Check.ServiceName)
	case len(r.Checks) > 0 && r.Checks[0] != nil:
		return ServiceSubject(r.Checks[0].ServiceName)
	}
	return Subject{}
}

// subjectRules holds the methods and queries that have a subject, by name.
var subjectRules = rulesByName(
	ofQuery(kv.GetQuery, func(a kv.Get) Subject { return KeySubject(a.Key) }),
	ofQuery(kv.ListQuery, func(a kv.List) Subject { return KeySubject(a.Prefix) }),
	ofQuery(kv.KeysQuery, func(a kv.Keys) Subject { return KeySubject(a.Prefix) }),
	ofQuery(kv.DetailsQuery, func(a kv.Keys) Subject { return KeySubject(a.Prefix) }),
	ofQuery(history.GetQuery, func(a history.Get) Subject { return KeySubject(a.Key) }),
	ofQuery(history.DeletedQuery, func(a kv.List) Subject { return KeySubject(a.Prefix) }),
	ofMethod(kv.PutMethod, func(a *kv.Put) Subject { return KeySubject(a.Key) }),
	ofMethod(kv.DeleteMethod, func(a *kv.Delete) Subject { return KeySubject(a.Key) }),
	ofMethod(kv.SearchMethod, func(a *kv.Search) Subject { return KeySubject(a.Prefix) }),
	ofMethod(history.RollbackMethod, func(a *history.Rollback) Subject { return KeySubject(a.Key) }),
	ofMethod(history.PlanMethod, func(a *history.PlanRequest) Subject { return KeySubject(a.Prefix) }),
	ofMethod(session.LockMethod, func(a *session.Lock) Subject { return KeySubject(a.Key) }),
	ofMethod(txn.WriteMethod, func(a *txn.Ops) Subject { return txnSubject(*a) }),
	ofMethod(txn.ReadMethod, func(a *txn.Read) Subject { return txnSubject(a.Ops) }),
	ofQuery(catalog.ServiceHealthQuery, func(a catalog.ServiceHealth) Subject { return ServiceSubject(a.Service) }),
	ofQuery(catalog.ServiceNodesQuery, func(a catalog.ServiceNodes) Subject { return ServiceSubject(a.Service) }),
	ofQuery(catalog.ServiceChecksQuery, func(a catalog.ServiceChecks) Subject { return ServiceSubject(a.Service) }),
	ofQuery(discoverychain.Query, func(a discoverychain.Request) Subject { return ServiceSubject(a.Service) }),
	ofMethod(catalog.RegisterMethod, registerSubject),
	ofMethod(clusterreg.RegisterMethod, func(a *clusterreg.Register) Subject { return ServiceSubject(a.Instance.Service) }),
)

// SubjectOf returns the subject of a query's arguments, or of a pointer to a method's.
func SubjectOf(operation string, args any) Subject {
	if rule, ok := subjectRules[operation]; ok {
		return rule.typed(args)
	}
	return Subject{}
}

// SubjectOfEncoded is SubjectOf for arguments from another agent. Malformed arguments have no subject.
func SubjectOfEncoded(operation string, args []byte) Subject {
	if rule, ok := subjectRules[operation]; ok {
		return rule.encoded(args)
	}
	return Subject{}
}

type subjectRule struct {
	name    string
	typed   func(args any) Subject
	encoded func(args []byte) Subject
}

func ofMethod[A, R any](m rpc.Method[A, R], subject func(*A) Subject) subjectRule {
	return subjectRule{m.Name, func(args any) Subject { return subject(args.(*A)) }, decoding(subject)}
}

func ofQuery[A comparable, R any](q rpc.Query[A, R], subject func(A) Subject) subjectRule {
	return subjectRule{q.Name, func(args any) Subject { return subject(args.(A)) }, decoding(func(a *A) Subject { return subject(*a) })}
}

func decoding[A any](subject func(*A) Subject) func([]byte) Subject {
	return func(encoded []byte) Subject {
		args := new(A)
		if rpc.Decode(encoded, args) != nil {
			return Subject{}
		}
		return subject(args)
	}
}

func rulesByName(rules ...subjectRule) map[string]subjectRule {
	byName := map[string]subjectRule{}
	for _, rule := range rules {
		byName[rule.name] = rule
	}
	return byName
}
