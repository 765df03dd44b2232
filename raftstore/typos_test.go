package raftstore

import (
	"testing"

	"lictor/internal/test/kit/typos"
)

func TestTyposInPeersFile(t *testing.T) {
	typos.Check(t, `[{"id": "11111111-2222-3333-4444-555555555555", "address": "10.0.0.1:8300"},
		{"id": "21111111-2222-3333-4444-555555555555", "address": "10.0.0.2:8300", "non_voter": true}]`,
		func(text string) ([]Server, error) { return parsePeers([]byte(text)) })
}
