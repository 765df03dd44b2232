package server

import (
	"slices"
	"testing"
)

func TestTaskSetListsOnlyRunningTasks(t *testing.T) {
	var s taskSet
	s.add("b")
	remove := s.add("c")
	s.add("a")
	remove()
	if got := s.list(); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("got %q", got)
	}
}
