package configentry

import (
	"strings"
	"testing"
)

func TestNestedNamespacesAreRejected(t *testing.T) {
	s := newService(t)
	for entry, valid := range map[string]bool{
		`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Namespace":"shop","Action":"allow"}]}`:    false,
		`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Partition":"shop","Action":"allow"}]}`:    false,
		`{"Kind":"terminating-gateway","Name":"g","Services":[{"Name":"web","namespace":"shop"}]}`:                    false,
		`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Namespace":"default","Action":"allow"}]}`: true,
		`{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"*","Namespace":"*","Action":"deny"}]}`:          true,
	} {
		if err := s.write(t, entry); (valid && err != "") || (!valid && !strings.Contains(err, onlyDefault)) {
			t.Errorf("%s: got %q", entry, err)
		}
	}
}
