// Package mistakes tests that a set-up that fails says why. Each row of its table stages one usual mistake, such as a firewall or a
// wrong key, with real agents. The test then:
//
//  1. waits until the agent lists the problem, the command names its cause and the log has it;
//  2. requires that none of them says something misleading;
//  3. repairs the mistake, if the row can, and waits until the problem has gone and the log says so.
//
// Each row has a network of its own, in which host N has the address 10.0.0.N and uses the default ports.
// Run the suite with `make e2e SUITE=mistakes`. RUN=TestQuick selects the quick rows, RUN=/NAME selects rows by name, and
// LICTOR=PATH tests another binary.
package mistakes
