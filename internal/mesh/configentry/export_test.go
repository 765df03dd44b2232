package configentry

import "testing"

// Test helpers for package configentry_test, which can import discoverychain.

const AllHTTP = allHTTP

var NewTestService = newService

func (s *Service) WriteJSON(t testing.TB, text string) string { return s.write(t, text) }

// ValidateChange runs the cross-entry validation of Apply and returns the bytes of entries that it read.
func (s *Service) ValidateChange(e *Entry) (int, error) {
	entries := &entryView{tx: s.Log.DB().Read(), put: e}
	err := entries.checkConsistency(e)
	return entries.bytesRead, err
}
