package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"time"
)

// Event types. HTTPEvent is Consul's; the others are specific to Lictor.
const (
	HTTP  = "HTTPEvent"
	DNS   = "DNSEvent"   // a DNS query that used the agent's DNS token
	GRPC  = "GRPCEvent"  // a call of consul-dataplane
	Local = "LocalEvent" // an action on the host, outside the API

	Enrollment = "EnrollmentEvent" // a host's request to join or to renew its certificate
)

// The stages of an operation.
const (
	Start    = "OperationStart"
	Complete = "OperationComplete"
)

// An Event is one audit record. It has Consul's fields, plus datacenter, node, query and error.
type Event struct {
	ID         string    `json:"id"` // shared by an operation's start and completion records
	Version    string    `json:"version"`
	Type       string    `json:"type"`
	Timestamp  time.Time `json:"timestamp"`
	Datacenter string    `json:"datacenter,omitempty"`
	Node       string    `json:"node,omitempty"` // node that received the request
	Auth       *Auth     `json:"auth,omitempty"` // nil if ACLs are disabled
	Request    Request   `json:"request"`
	Response   *Response `json:"response,omitempty"` // nil in the start record
	Stage      string    `json:"stage"`
}

// Auth identifies the caller. It never contains a secret.
type Auth struct {
	Accessor    string    `json:"accessor_id"`
	Description string    `json:"description"`
	CreateTime  time.Time `json:"create_time,omitzero"`
	Error       string    `json:"error,omitempty"` // why the token could not be resolved
}

// Request describes the audited request.
type Request struct {
	Operation  string              `json:"operation"` // HTTP method, DNS query type or gRPC method
	Endpoint   string              `json:"endpoint"`  // normalized path, DNS name or full gRPC method
	Query      map[string][]string `json:"query,omitempty"`
	Datacenter string              `json:"datacenter,omitempty"` // set for a request to a remote datacenter
	RemoteAddr string              `json:"remote_addr,omitempty"`
	UserAgent  string              `json:"user_agent,omitempty"`
	Host       string              `json:"host,omitempty"`
}

// Response describes the outcome of a request.
type Response struct {
	Status string `json:"status"`          // HTTP status, DNS response code or gRPC status
	Error  string `json:"error,omitempty"` // error class
}

// line encodes the event as one line of JSON.
func (e *Event) line() []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	err := enc.Encode(struct {
		CreatedAt time.Time `json:"created_at"`
		EventType string    `json:"event_type"`
		Payload   *Event    `json:"payload"`
	}{e.Timestamp, "audit", e})
	if err != nil { // only an out-of-range time can fail
		return fmt.Appendf(nil, "{\"event_type\":\"audit\",\"payload\":{\"id\":%q,\"stage\":%q}}\n", e.ID, e.Stage)
	}
	return b.Bytes()
}
