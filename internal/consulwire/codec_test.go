package consulwire

import (
	"testing"
	"time"
)

func TestEmbeddedFieldsAreFlat(t *testing.T) {
	data, err := Encode(map[string]any{"Token": "t", "MaxQueryTime": 5000, "Key": "a", "Unknown": []int{1}})
	if err != nil {
		t.Fatal(err)
	}
	var got KeyRequest
	if err := Decode(data, &got); err != nil || got.Token != "t" || got.MaxQueryTime != 5*time.Microsecond || got.Key != "a" {
		t.Errorf("decoded %+v, %v", got, err)
	}
}
