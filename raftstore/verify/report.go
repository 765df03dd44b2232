package verify

import (
	"time"

	"lictor/internal/rpc"
)

//msgp:timezone utc
//go:generate go tool msgp -o report_gen.go -tests=false -io=false

// RPC methods. The last two are sent by the leader to each server.
var (
	RunMethod = rpc.Method[struct{}, Report]{Name: "Operator.Verify", Idempotent: true, Class: rpc.ClassOperator,
		Feature: "verifying replicas"}
	LastMethod    = rpc.Method[struct{}, Report]{Name: "Operator.VerifyReport", Idempotent: true, ReadOnly: true, Class: rpc.ClassOperator}
	DigestMethod  = rpc.Method[DigestRequest, Digest]{Name: "Raft.Digest", AnyServer: true, ServersOnly: true, ReadOnly: true}
	PublishMethod = rpc.Method[Report, struct{}]{Name: "Raft.PublishVerifyReport", AnyServer: true, ServersOnly: true}
)

// Values of Report.Status and Replica.Status.
const (
	Equal       = "equal"
	Different   = "different"
	NotCompared = "not-compared"
)

// A Report is the result of one verification. Before the first one, it has no Time and no Servers.
type Report struct {
	Status  string // "different" if any server differs, "equal" if at least two were compared, or else "not-compared"
	Index   uint64 // the log index of the compared states
	Time    *time.Time
	Servers []Replica `msg:"Servers,allownil"`
	Lineage string    `json:"-"` // for the equal servers to adopt; may be empty
}

// A Replica is one server's part of a Report.
type Replica struct {
	ID      string
	Name    string
	Voter   bool
	Build   string // empty if the server did not respond
	Status  string
	Hash    string   // of all tables; empty if the state was not hashed
	Tables  []string `json:",omitempty" msg:"Tables,allownil"` // that differ
	Stopped bool     // the server was told to stop and resync
	Detail  string   `json:",omitempty"` // why it was not compared, or not stopped
}

// A DigestRequest asks for the digest of the checkpoint at Index. Index 0 asks only for the build.
type DigestRequest struct{ Index uint64 }

// A Digest summarizes a server's state at a checkpoint.
type Digest struct {
	Build   string
	Lineage string            // see raftstore.Checkpoint
	Tables  map[string]string `msg:"Tables,allownil"` // hashes by table name, without empty tables
}
