//go:build e2e && linux

package mistakes

// gossipRows returns the mistakes in joins, gossip and federation.
func gossipRows() []row {
	return nil
}
