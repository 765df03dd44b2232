package view

import "context"

// A Tracer is told of each Read and Subscribe before it is authorized. It must not block, and Read must need little stack.
type Tracer interface {
	Read(ctx context.Context, query, token string, args any, blocking bool)
	Subscribe(ctx context.Context, query, token string, args any)
}

//go:noinline // keeps the caller's stack frame small, which every blocking query holds
func traceRead[A any](ctx context.Context, v *Views, query string, opts *Options, args *A) {
	if v.Tracer != nil {
		v.Tracer.Read(ctx, query, opts.Token, *args, opts.MinIndex > 0)
	}
}
