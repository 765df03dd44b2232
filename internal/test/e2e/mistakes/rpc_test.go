//go:build e2e && linux

package mistakes

// rpcRows returns the mistakes in RPC, Raft and anti-entropy.
func rpcRows() []row {
	return nil
}
