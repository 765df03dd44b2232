package configentry

import (
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
)

// A service keeps its virtual IP as long as a config entry is named after it.
func TestEntriesReserveVirtualIPs(t *testing.T) {
	s := newService(t)
	address := func(service string) string {
		if v, _ := catalog.FindVirtualIP(s.Log.DB().Read(), service); v != nil {
			return v.Address()
		}
		return ""
	}
	for _, e := range []string{webHTTP, `{"Kind":"service-resolver","Name":"Web"}`, `{"Kind":"service-resolver","Name":"*","ConnectTimeout":"1s"}`,
		`{"Kind":"ingress-gateway","Name":"g"}`, `{"Kind":"service-intentions","Name":"db","Sources":[{"Name":"web","Action":"allow"}]}`} {
		if err := s.write(t, e); err != "" {
			t.Fatal(e, err)
		}
	}
	for service, want := range map[string]string{"web": "240.0.0.1", "db": "240.0.0.2", "*": "", "g": ""} {
		if got := address(service); got != want {
			t.Errorf("%s has %q, not %q", service, got, want)
		}
	}
	for _, step := range []struct{ kind, want string }{{ServiceDefaults, "240.0.0.1"}, {ServiceResolver, ""}} {
		if _, err := s.Delete(t.Context(), acl.AllowAll(), &Delete{Kind: step.kind, Name: "web"}); err != nil {
			t.Fatal(err)
		}
		if got := address("web"); got != step.want {
			t.Errorf("without %s: got %q, want %q", step.kind, got, step.want)
		}
	}
}
