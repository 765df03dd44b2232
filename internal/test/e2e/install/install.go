// Package install tests `make install` and the release files in bin/dist. Run it with `make e2e SUITE=dist`.
package install
