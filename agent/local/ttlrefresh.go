package local

import (
	"os"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/atrest"
)

const (
	// maxRefreshSize is one sector, which a disk writes atomically.
	maxRefreshSize = 512
	// maxRefreshTTL limits what a power loss can cost. The kernel may delay a write in place for 30 s, and a state with such a TTL
	// would hardly outlast the reboot.
	maxRefreshTTL = 30 * time.Second
)

// A passingSave describes the file of a passing TTL check, apart from its expiry time.
type passingSave struct {
	output string
	keys   *atrest.Keys
	size   int
}

// writeTTL writes the state of a TTL check. If only the expiry time differs from the last save, it overwrites the file in place,
// which needs no new inode. The caller holds the file's lock.
func (p *persister) writeTTL(path string, file *stateFile) error {
	if p.disk.dir == "" {
		return nil
	}
	content, err := p.disk.encode(path, file)
	if err != nil {
		return err
	}
	save := passingSave{file.Output, p.disk.atRest.Keys(), len(content)}
	refreshable := file.Status == catalog.Passing && file.ttl <= maxRefreshTTL && len(content) <= maxRefreshSize
	p.mu.Lock()
	last := p.passingTTLs[file.CheckID]
	p.mu.Unlock()
	if refreshable && save == last && refresh(path, content) {
		return nil
	}
	err = p.disk.withDirs(func() error { return replace(path, content) })
	p.mu.Lock()
	defer p.mu.Unlock()
	if refreshable && err == nil {
		p.passingTTLs[file.CheckID] = save
	} else {
		delete(p.passingTTLs, file.CheckID)
	}
	return err
}

// refresh overwrites a file of the same size with one write, and reports whether it succeeded.
func refresh(path string, content []byte) bool {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	n := 0
	if info, err := f.Stat(); err == nil && info.Size() == int64(len(content)) {
		n, _ = f.Write(content) // n is short after an error
	}
	return f.Close() == nil && n == len(content)
}
