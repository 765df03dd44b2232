//go:build !unix

package enroll

func ownerOf(string) *owner { return nil }
