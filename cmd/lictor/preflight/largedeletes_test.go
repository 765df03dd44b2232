package preflight

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"lictor/internal/apiclient"
)

func largeDeleteCases() []noteCase {
	keys := func(n int) fixture { return fixture{"/v1/kv/": "[" + strings.Repeat(`"a",`, n-1) + `"a"]`} }
	history := func(usage string) fixture {
		return fixture{"/v1/kv-history/settings": `[{"Prefix":"a","Usage":` + usage + `}]`}
	}
	return []noteCase{
		manual(keys(250_001)),
		clean(keys(20_001)),
		manual(keys(20_001).with(history(`{}`))),
		clean(keys(20_000).with(history(`{"Bytes":16000000}`))),
		manual(history(`{"Bytes":16000000,"HeldBytes":17000000}`)),
	}
}

func TestSmallConsulStoreGetsNoNoteOnLargeDeletes(t *testing.T) {
	k, err := open(func(path string, _ url.Values) ([]byte, error) {
		if path == "/v1/kv-history/settings" {
			return nil, &apiclient.Status{Code: http.StatusNotFound}
		}
		return []byte(fixture(nil).body(path)), nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if r := k.judge(largeDeletesNote()); r.Verdict != NotApplicable {
		t.Errorf("got verdict %d with %v, want %d", r.Verdict, r.Err, NotApplicable)
	}
}
