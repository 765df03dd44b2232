// Package crash contains black-box durability tests (build tag e2e, `make e2e SUITE=crash`). They kill real servers with SIGKILL under
// load, corrupt the write-ahead log (WAL) or fill the disk, and verify that every acknowledged write survives. They use only a
// server's API, process and files. The package exports nothing.
//
// A power loss can tear only the write in flight, and that write is never acknowledged, because acknowledgment follows fsync. The
// tests therefore truncate and corrupt the live WAL only after the last acknowledged write. On a copy of the data directory they
// damage any offset, as a failing disk would. Truncation leaves no trace, so the server must start with all data before that
// offset. Corruption followed by an intact batch is detectable, so the server must refuse to start.
package crash
