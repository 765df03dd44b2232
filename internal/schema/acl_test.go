package schema

import (
	"reflect"
	"testing"

	aclstore "lictor/internal/acl/store"
)

// A restarted server would overlook a revocation by a command that WritesACLs misses.
func TestWritesACLsSelectsTheCommandsOfTheACLStore(t *testing.T) {
	store := reflect.TypeFor[aclstore.SetToken]().PkgPath()
	for _, c := range commands {
		typ := reflect.TypeOf(c.New()).Elem()
		if got := WritesACLs(&c); got != (typ.PkgPath() == store) {
			t.Errorf("WritesACLs(%s) = %v", typ, got)
		}
	}
}
