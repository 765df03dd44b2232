//go:build e2e && linux

package clientcompat

import (
	"log"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

func TestMain(m *testing.M) {
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("run with -exec 'unshare --map-root-user --net': %v", err)
	}
	m.Run()
}
