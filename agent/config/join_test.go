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

func TestDevDefersOnlyTheImpliedBootstrap(t *testing.T) {
	const join = "retry_join = [\"127.0.0.2\"]\n"
	for text, want := range map[string]struct{ bootstrap, joinFirst bool }{
		join:                          {false, true},
		`start_join = ["127.0.0.2"]`:  {false, true},
		`retry_join = []`:             {true, false},
		join + "bootstrap = true":     {true, false},
		join + "bootstrap_expect = 1": {true, false},
		join + "bootstrap = false":    {false, false},
		join + "server = false":       {false, false},
	} {
		c := mustLoad(t, Options{Dev: true, Fragments: []string{text}}).Config
		checkEqual(t, text+": longer Raft timeouts", c.Raft.Performance.Multiplier > 1, want.joinFirst)
		s := c.Server
		if s.Bootstrap != want.bootstrap || s.JoinFirst != want.joinFirst {
			t.Errorf("%q: Bootstrap is %t and JoinFirst is %t, want %+v", text, s.Bootstrap, s.JoinFirst, want)
		}
	}
}
