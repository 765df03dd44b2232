package snapshot

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"lictor/internal/enrollment"
	"lictor/internal/state"
)

func TestDecodeOmitsTheAgentCAKeys(t *testing.T) {
	db, err := state.Open(enrollment.Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	tx, ca := db.Write(1), enrollment.CA{Cert: "public", Key: "private"}
	enrollment.Clusters.Insert(tx, &enrollment.Cluster{Authority: enrollment.Authority{Active: ca, Next: ca}})
	tx.Commit()
	var saved, decoded bytes.Buffer
	if _, err := db.Snapshot().WriteTo(&saved); err != nil {
		t.Fatal(err)
	}
	err = readRecords(&saved, func(r record) error {
		value, err := r.value()
		return errors.Join(err, json.NewEncoder(&decoded).Encode(value))
	})
	if text := decoded.String(); err != nil || !strings.Contains(text, ca.Cert) || strings.Contains(text, ca.Key) {
		t.Errorf("got %s, %v", text, err)
	}
}
