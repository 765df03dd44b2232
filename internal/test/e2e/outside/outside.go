// Package outside tests that a broken outside party affects only the work that needs it. A party is anything that the agent depends
// on or serves, such as a check's target, a folder, a program or a client. The table in parties_test.go lists each with its faults.
//
// For every row, the test starts an agent beside a healthy party, and then:
//
//  1. breaks the party, and waits until the work that needs it fails, or for some faults still succeeds, and the log names the party;
//  2. requires all that time that unrelated requests are prompt and that processes do not pile up, and then that a reload is prompt;
//     for some rows, it also requires that a restart is refused;
//  3. repairs the party, and waits until its work succeeds and descriptors, goroutines and processes are back at their baseline;
//  4. breaks it again, and requires a prompt stop.
//
// Each row runs in its own network, mount and PID namespaces, so it reaches no other host and leaves no mount or process behind.
// Run the suite with `make e2e SUITE=outside`. RUN=TestQuick selects the quick rows, and LICTOR=PATH tests another binary.
package outside
