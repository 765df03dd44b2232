//go:build !unix

package cluster

func ownerOf(string) *owner { return nil }
