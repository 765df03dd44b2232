package schema

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/snapshot/consulsnap"
)

// A snapshot omits a false H2PingUseTLS, which must not select the default of the HTTP API.
func TestImportKeepsPlaintextH2Ping(t *testing.T) {
	tx, _ := importSaved(t, savedRow{consulsnap.Register, savedFields{"Node": "n"}},
		savedRow{consulsnap.Register, savedFields{"Node": "n", "Check": savedFields{"CheckID": "c", "Definition": savedFields{"H2PING": "a:1"}}}})
	if d := catalog.FindCheck(tx, "n", "c").Definition; d.H2PING != "a:1" || d.H2PingUseTLS {
		t.Errorf("imported %+v", d)
	}
}
