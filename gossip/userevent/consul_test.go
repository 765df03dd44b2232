package userevent

import (
	"encoding/base64"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/uuid"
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

func TestLegacyCopyIsOnlyForLegacyAgents(t *testing.T) {
	sent := map[string][]byte{}
	s := &Service{NeedsLegacy: func() bool { return true }, Broadcast: func(name string, payload []byte) error { sent[name] = payload; return nil }}
	fired := fire(t, s, Event{Name: "deploy", NodeFilter: "web"})
	var legacy Event
	if _, err := legacy.UnmarshalMsg(sent["event:"]); err != nil || len(sent) != 2 || !reflect.DeepEqual(legacy, fired) {
		t.Fatalf("broadcast %q, %v", sent, err)
	}
	if e, err := NewInbox(target()).Receive("event:", sent["event:"], 1); e != nil || err != nil {
		t.Errorf("the copy was delivered: %v, %v", e, err)
	}
	if new(Relay).Observe("event:", sent["event:"]) != nil {
		t.Error("the copy would be relayed")
	}
}

func TestLegacyEventIsRelayedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		payload, err := (&Event{ID: uuid.NewString(), Name: "deploy"}).MarshalMsg(nil)
		if err != nil {
			t.Fatal(err)
		}
		inbox := NewInbox(target())
		if e, err := inbox.Receive("event:deploy", payload, 1); e == nil {
			t.Fatalf("legacy event was not delivered: %v", err)
		}
		var names []string
		var first, restarted Relay
		first.Broadcast = func(name string, payload []byte) error {
			names = append(names, name)
			restarted.Observe(name, payload)
			_, err := inbox.Receive(name, payload, 2)
			return err
		}
		restarted.Broadcast = first.Broadcast
		for _, r := range []*Relay{&first, &first, &restarted} {
			if err := r.Forward(t.Context(), r.Observe("event:deploy", payload)); err != nil {
				t.Fatal(err)
			}
		}
		if events, _ := inbox.Events(); len(events) != 1 || !slices.Equal(names, []string{"consul:event:deploy"}) {
			t.Errorf("delivered %d events, relayed %v", len(events), names)
		}
	})
}
