package userevent

import (
	"encoding/base64"
	"reflect"
	"testing"
)

func TestRecordedConsulEvent(t *testing.T) {
	recorded, err := base64.StdEncoding.DecodeString("h6JJRNkkOWVkOWIwYmYtNGY4ZC0zNjc5LTdlNDItOTQ2NDg4NThlMTVloW6mZGVwbG95om5mom5moXDEB3BheWxvYWSic2aic2aidGaidGahdgE=")
	if err != nil {
		t.Fatal(err)
	}
	want := Event{ID: "9ed9b0bf-4f8d-3679-7e42-94648858e15e", Name: "deploy", Payload: []byte("payload"), NodeFilter: "nf", ServiceFilter: "sf", TagFilter: "tf", Version: 1}
	if got, err := Decode(recorded); err != nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("decoded %+v, %v", got, err)
	}
	sent := map[string][]byte{}
	fire(t, &Service{Broadcast: func(name string, payload []byte) error { sent[name] = payload; return nil }}, want)
	if !reflect.DeepEqual(sent, map[string][]byte{"consul:event:deploy": recorded}) {
		t.Errorf("broadcast %q", sent)
	}
}
