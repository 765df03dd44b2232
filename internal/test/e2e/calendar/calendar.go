// Package calendar lets days and years pass on real agents that have the default lifetimes, and checks that whatever expires either
// renews itself or is named in time. Run it with `make e2e SUITE=calendar`.
//
// A test builds a site, whose hosts have their own network, /etc, /var/lib and clocks (see package movedclock). It then alternates
// between an event and site.check:
//
//	advance    time passes on all hosts
//	off        hosts lose power while time passes
//	suspend    hosts are paused while time passes, so only their wall clocks move
//	setClock   one host's wall clock is wrong, or is corrected
//
// A jump makes every deadline expire, so it can cause an election. A jump that is longer than a certificate's margin tests the
// recovery, not renewal in time. The test process and Envoy keep the real clock, so the CLI checks TLS.
package calendar
