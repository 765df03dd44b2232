package health

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/sys/subprocess"
)

// A scriptProber runs a command. Exit code 0 is passing, 1 is warning, and anything else is critical.
type scriptProber struct {
	args    []string
	timeout time.Duration
	limit   int
	drainer *subprocess.Drainer
}

func newScript(env environment, d *catalog.CheckDefinition) (prober, error) {
	return &scriptProber{d.ScriptArgs, timeout(d, DefaultScriptTimeout), env.outputLimit(d), env.drainer}, nil
}

func (p *scriptProber) probe(ctx context.Context) result {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	out := subprocess.NewTail(p.limit)
	code, err := subprocess.Run(ctx, subprocess.Command{Args: p.args, Output: out, Drainer: p.drainer})
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return timedOut(p.timeout, out, err)
	}
	if err != nil {
		return failed(err)
	}
	return exited(code, out)
}

// timedOut returns the result of a command that exceeded its timeout, and whose run returned err.
func timedOut(after time.Duration, out *subprocess.Tail, err error) result {
	r := critical(fmt.Sprintf("Timed out (%s) running check", after))
	if run, ok := errors.AsType[*subprocess.AbandonedError](err); ok {
		r.abandoned = run
	}
	if out.Total() > 0 {
		r.output += "\n\n" + out.Text()
	}
	return r
}

// exited returns the result for a command's exit code.
func exited(code int, out *subprocess.Tail) result {
	switch code {
	case 0:
		return passing(out.Text())
	case 1:
		return warning(out.Text())
	}
	return critical(out.Text())
}
