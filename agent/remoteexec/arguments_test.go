package remoteexec

import (
	"log/slog"
	"os"
	"testing"
	"testing/synctest"

	"lictor/internal/foundation/abandon"
)

func TestScriptFailsWhileTheTemporaryFolderHangs(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	synctest.Test(t, func(t *testing.T) {
		r, job := New(nil, "n", slog.New(slog.DiscardHandler)), Job{Script: []byte("true")}
		recovered := make(chan struct{})
		for range maxJobs {
			_ = r.files.Run(t.Context(), "write the script to "+dir, func() error { <-recovered; return nil })
		}
		if _, _, err := r.arguments(t.Context(), job); !abandon.Hung(err) {
			t.Errorf("while the folder hangs: %v", err)
		}
		close(recovered)
		synctest.Wait()
		_, cleanup, err := r.arguments(t.Context(), job)
		written, _ := os.ReadDir(dir)
		cleanup()
		if left, _ := os.ReadDir(dir); err != nil || len(written) != 1 || len(left) != 0 {
			t.Errorf("after it has recovered: error %v, wrote %v, left %v", err, written, left)
		}
	})
}
