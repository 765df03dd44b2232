package external

import (
	"fmt"
	"testing"

	"lictor/catalog"
)

func TestWarningsNameOnlyWhatTheReaderMaySee(t *testing.T) {
	s := &survey{mayName: func(node, service string) bool { return node != "n0" && service != "secret" }}
	s.add("unchecked", "n1", &catalog.Check{CheckID: "hidden", ServiceName: "secret"})
	s.add("unchecked", "n1", &catalog.Check{CheckID: "tcp", ServiceName: "db"})
	for i := range 8 {
		s.add("unchecked", fmt.Sprint("n", i), nil)
	}
	if got, want := fmt.Sprint(s.findings), "[unchecked (10 affected, including n1/tcp, n1, n2, n3, n4)]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
