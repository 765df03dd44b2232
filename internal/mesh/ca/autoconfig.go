package ca

import "lictor/internal/rpc"

//go:generate go tool msgp -o autoconfig_gen.go -tests=false -io=false

// IntroduceMethod is the auto_config request, which returns a client agent's configuration and certificate. An intro token
// authenticates it, because the agent has no ACL token yet.
var IntroduceMethod = rpc.Method[Introduce, *Introduction]{Name: "AutoConfig.InitialConfiguration", Anywhere: true, Repeatable: true}

// AgentTokenMethod exchanges an intro token for the secret of an ACL token with the node's identity. Consul client agents
// expect one from auto_config.
var AgentTokenMethod = rpc.Method[Introduce, string]{Name: "AutoConfig.AgentToken", Repeatable: true}

// An Introduce is an agent's auto_config request.
type Introduce struct {
	Node       string
	Datacenter string
	Segment    string
	Partition  string
	JWT        string
	CSR        string // as in SignRequest
}

// An Introduction is the auto_config response.
type Introduction struct {
	Settings string  // configuration, JSON
	Signed   *Signed `msg:"Signed,allownil"`
}
