package subprocess

import "os"

// Strays are always empty on this platform, where a descendant stays in its command's job.
type Strays []int

// Strays returns nil.
func (*Group) Strays(Strays) Strays { return nil }

// Remaining returns nil.
func (Strays) Remaining() Strays { return nil }

// Signal does nothing.
func (Strays) Signal(os.Signal) {}

func (g *Group) kill() error { return g.Signal(os.Kill) }
