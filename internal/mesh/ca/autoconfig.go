package ca

import "lictor/internal/rpc"

//go:generate go tool msgp -o autoconfig_gen.go -tests=false -io=false

// AutoConfigMethod is the auto_config request, which returns a client agent's configuration and certificate. An intro token
// authenticates it, because the agent has no ACL token yet.
var AutoConfigMethod = rpc.Method[AutoConfigRequest, *AutoConfigResponse]{Name: "AutoConfig.InitialConfiguration", AnyServer: true, Idempotent: true,
	Unauthenticated: true, Barrier: rpc.NoBarrier, Class: rpc.ClassAgent}

// AgentTokenMethod exchanges an intro token for the secret of an ACL token with the node's identity. Consul client agents
// expect one from auto_config.
var AgentTokenMethod = rpc.Method[AutoConfigRequest, string]{Name: "AutoConfig.AgentToken", Idempotent: true, Class: rpc.ClassAgent}

// An AutoConfigRequest is an agent's auto_config request.
type AutoConfigRequest struct {
	Node       string
	Datacenter string
	Segment    string
	Partition  string
	JWT        string
	CSR        string // as in SignRequest
}

// An AutoConfigResponse is the auto_config response.
type AutoConfigResponse struct {
	Settings string  // configuration, JSON
	Signed   *Signed `msg:"Signed,allownil"`
}
