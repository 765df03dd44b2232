package httpapi

import (
	"net/http/httptest"
	"strings"
	"testing"
)

func TestIntentionInAnotherPartitionIsRejected(t *testing.T) {
	for body, valid := range map[string]bool{
		`{"SourceName": "web", "SourcePartition": "shop"}`:      false,
		`{"SourceName": "web", "DestinationPartition": "shop"}`: false,
		`{"SourceName": "web", "SourcePartition": "default"}`:   true,
	} {
		_, err := decodeIntention(httptest.NewRequest("POST", "/v1/connect/intentions", strings.NewReader(body)))
		if (err == nil) != valid {
			t.Errorf("%s: got %v", body, err)
		}
	}
}
