package rpc

import (
	"context"
	"reflect"
)

// A Method is an RPC that writes, or that reads something outside the replicated state. A is its argument type and R its reply
// type. Both are passed by pointer; the handler owns the argument and the caller owns the reply. The zero values of the fields
// declare a tenant's write that the leader executes.
//
// The argument type may declare two more facts: its subject (see Subject), and a class of traffic that depends on the arguments
// (see quota.Classifier).
type Method[A, R any] struct {
	// Name is "Group.Verb"; it is unique and part of the protocol.
	Name string
	// Feature names what the method is for, in the error that a user gets from Consul servers, which lack it.
	Feature string
	// ReadOnly means that the method never writes to the Raft log, and counts as a read in rate limits, quotas and metrics.
	ReadOnly bool
	// AnyServer means that any server executes the method from its local state. Other methods are forwarded to the leader.
	AnyServer bool
	// Idempotent means that a request may be retried when its outcome is unknown.
	Idempotent bool
	// ServersOnly means that only servers may call the method.
	ServersOnly bool
	// Unauthenticated means that an agent may call the method without a client certificate, in order to get one.
	Unauthenticated bool
	// Signed means that the handler verifies a signature in the arguments. The token is ignored, and the authorizer denies everything.
	Signed bool
	// Stateless means that the method reads and writes no replicated state, so a restarted server may execute it without a leader.
	Stateless bool
	// BeforeRestore means that the method forms or inspects the Raft cluster, and so works while await_restore refuses all others.
	BeforeRestore bool
	// Barrier must be set if AnyServer is, unless ServersOnly is too.
	Barrier Barrier
	Class   Class
}

// Call calls the method through c and blocks until the response arrives.
func (m Method[A, R]) Call(ctx context.Context, c Caller, h Header, args *A) (R, error) {
	var reply R
	err := c.Call(ctx, h, m.Name, args, &reply)
	return reply, err
}

// A Query is a read of the replicated state whose result can be shared and watched. A is comparable because queries with equal
// arguments share one result. The fields are as in Method. Any server executes a query, after the read barrier of its consistency
// mode.
type Query[A comparable, R any] struct {
	Name    string
	Feature string
	Class   Class
}

// Traits are the declared facts of a method, query, stream or transfer, without type parameters. See Method for the fields.
type Traits Method[struct{}, struct{}]

// QueryTraits returns the traits of a query with these fields.
func QueryTraits(name, feature string, class Class) Traits {
	return Traits{Name: name, Feature: feature, ReadOnly: true, AnyServer: true, Idempotent: true, Barrier: OwnBarrier, Class: class}
}

// A Barrier says how a follower makes sure that its ACLs are current before it authorizes a method. Without one, it would accept a
// token whose revocation the leader has already acknowledged.
type Barrier uint8

// The barriers. A method that the leader executes needs none.
const (
	OwnBarrier    Barrier = iota + 1 // the handler runs a read barrier itself
	NoBarrier                        // the reply is harmless enough for the local ACLs to decide
	Public                           // no permission is needed, so the token is ignored
	BriefBarrier                     // wait briefly for the committed log, then let the local ACLs decide
	ReadBarrier                      // wait for the committed log; without a leader, the local ACLs decide if they were ever current
	WriteBarrier                     // wait for the committed log; without a leader, acl.down_policy decides
	LeaderBarrier                    // a leader must confirm the token
)

// A Class is a class of traffic. It decides how token quotas treat a request; see docs/reference/quotas.md.
type Class uint8

// The classes. Those from ClassOperator on have an allowance of their own beside the token's quota.
const (
	ClassTenant          Class = iota // counts against the token's quota
	ClassAgent                        // agents send it only for themselves, so no default quota applies
	ClassCluster                      // token resolution and status probes, which no quota limits
	ClassReplication                  // sent by the servers of other datacenters; no quota limits it, and lictor top omits it
	ClassOperator                     // diagnosis and repair, if the token has operator or acl permission
	ClassWithdrawal                   // takes an instance out of service, releases a lock or restarts its key's TTL, and changes nothing else
	ClassMixedWithdrawal              // takes an instance out of service, together with other changes
	ClassHeartbeat                    // keeps a check, session or lock as it is
	ClassLockWatch                    // reads a lock that is held, or a session
)

// A Subject is the key and the service that a request is about. An argument type declares it with a method Subject() Subject,
// which must have a value receiver for a query.
type Subject struct {
	Key     string // a key or a key prefix
	HasKey  bool   // tells the empty prefix from none
	Service string
}

// KeySubject returns the subject of a request about a key or key prefix.
func KeySubject(key string) Subject { return Subject{Key: key, HasKey: true} }

type hasSubject interface{ Subject() Subject }

// SubjectOf returns the subject that args declares, if any.
func SubjectOf(args any) Subject {
	if s, ok := args.(hasSubject); ok {
		return s.Subject()
	}
	return Subject{}
}

// Types are the argument and reply types of a method or query.
type Types struct {
	Args, Reply reflect.Type
	HasSubject  bool // Args declares a Subject
}

// TypesOf returns the Types of the named method or query. It panics if they cannot be encoded.
func TypesOf[A, R any](name string) Types {
	return checkTypes(name, Types{Args: reflect.TypeFor[A](), Reply: reflect.TypeFor[R]()})
}

func checkTypes(name string, t Types) Types {
	for _, typ := range []reflect.Type{t.Args, t.Reply} {
		if _, err := codecOf(typ); err != nil {
			panic(name + ": " + err.Error())
		}
	}
	_, t.HasSubject = reflect.New(t.Args).Interface().(hasSubject)
	return t
}

// DecodeArgs returns a pointer to the decoded arguments.
func (t Types) DecodeArgs(encoded []byte) (any, error) {
	args := reflect.New(t.Args).Interface()
	if err := Decode(encoded, args); err != nil {
		return nil, err
	}
	return args, nil
}

// NewReply returns a pointer to a zero reply.
func (t Types) NewReply() any { return reflect.New(t.Reply).Interface() }
