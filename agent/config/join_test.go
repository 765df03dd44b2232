package config

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"lictor/internal/foundation/abandon"
)

func TestReloadAddsNoHungSearchOfPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := Options{Dev: true, Fragments: []string{`retry_join = ["provider=aws"]`}, PathSearch: NewPathSearch()}
		if err := o.PathSearch.Run(t.Context(), pathSearchStep, func() error { <-t.Context().Done(); return nil }); !abandon.Hung(err) {
			t.Fatalf("the first search: %v", err)
		}
		loaded, err := Load(o)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(loaded.Warnings, func(w string) bool { return strings.Contains(w, abandon.ErrStillHung.Error()) }) {
			t.Errorf("warnings: %q", loaded.Warnings)
		}
	})
}
