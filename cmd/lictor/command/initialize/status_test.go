package initialize

import (
	"flag"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
)

func TestStatusWarnsBeforeExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "c")
		run := func(command func(*flag.FlagSet, *cli.Console) cli.RunFunc) (string, error) {
			var out strings.Builder
			fs := flag.NewFlagSet("", flag.ContinueOnError)
			execute := command(fs, &cli.Console{Out: &out, Err: &out, Getenv: func(string) string { return "" }})
			if err := fs.Parse([]string{"-dir=" + dir}); err != nil {
				t.Fatal(err)
			}
			err := execute(t.Context(), nil)
			return out.String(), err
		}
		if out, err := run(NewInit); err != nil {
			t.Fatal(out, err)
		}
		start := time.Now()
		for _, c := range []struct {
			age           time.Duration
			renew, rotate bool
		}{{290 * certfile.Day, false, false}, {295 * certfile.Day, true, false}, {3619 * certfile.Day, true, false}, {3621 * certfile.Day, true, true}} {
			time.Sleep(c.age - time.Since(start))
			out, _ := run(NewStatus) // it fails, because it cannot reach the agents of this directory
			if strings.Contains(out, "lictor init renew") != c.renew || strings.Contains(out, "lictor init rotate-ca") != c.rotate {
				t.Errorf("after %d days:\n%s", c.age/certfile.Day, out)
			}
		}
	})
}
