package snapshot

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"lictor/internal/apiclient"
)

func TestFileNameHasTheDatacenterOfTheSnapshot(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"Config": {"Datacenter": "dc1"}}`)
	}))
	defer agent.Close()
	cl, err := apiclient.New(apiclient.Config{Address: agent.URL})
	if err != nil {
		t.Fatal(err)
	}
	for datacenter, want := range map[string]string{"": "backup-dc1.snap", "dc2": "backup-dc2.snap"} {
		if got, err := extendName(t.Context(), cl, datacenter, "backup.snap", []string{"dc"}); got != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}
