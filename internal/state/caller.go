package state

// A Caller says what the sender of a read can do if this server refuses it.
type Caller uint8

const (
	// OwnAgent is this server's agent, which has no other server to try.
	OwnAgent Caller = iota
	// OtherAgent can try another server.
	OtherAgent
	// FailFast is another agent that would rather try another server than wait for an election.
	FailFast
)
