package datadir

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"lictor/internal/snapshot/consulsnap"
)

const (
	// ManagementPolicyID is the ID of the built-in policy global-management.
	ManagementPolicyID = "00000000-0000-0000-0000-000000000001"
	// maxSnapshotAge limits how long a snapshot's tokens are valid, because Consul may have revoked one after taking it.
	maxSnapshotAge = time.Hour
)

// ManagementTokens maps the digest of a secret to the time when it expires.
type ManagementTokens map[[sha256.Size]byte]time.Time

// Has reports whether secret is one of the tokens, and has not expired.
func (m ManagementTokens) Has(secret string) bool {
	return len(m) > 0 && secret != "" && time.Now().Before(m[sha256.Sum256([]byte(secret))])
}

// ReadManagementTokens returns the management tokens in Consul's newest Raft snapshot, if that is recent. They authorize the
// cutover, which has each Consul server take a snapshot first. localOnly leaves out global tokens.
func ReadManagementTokens(dataDir string, localOnly bool) (ManagementTokens, error) {
	name, taken := newestSnapshot(dataDir)
	if name == "" || time.Since(taken).Abs() > maxSnapshotAge {
		return nil, nil
	}
	f, err := os.Open(filepath.Join(dataDir, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	tokens := ManagementTokens{}
	rows, err := consulsnap.NewReader(f)
	for err == nil {
		var row *consulsnap.Row
		if row, err = rows.Next(); errors.Is(err, io.EOF) {
			return tokens, nil
		}
		if err == nil && row.Kind == consulsnap.Token {
			err = tokens.add(row, localOnly, taken.Add(maxSnapshotAge))
		}
	}
	return nil, fmt.Errorf("read %s: %w", f.Name(), err)
}

// add adds a token's row if it is a management token.
func (m ManagementTokens) add(row *consulsnap.Row, localOnly bool, until time.Time) error {
	token, err := row.Fields()
	if err != nil {
		return err
	}
	linked := slices.ContainsFunc(token.Structs("Policies"), func(p consulsnap.Fields) bool { return p.String("ID") == ManagementPolicyID })
	legacy := token.String("Type") == "management" && len(token.Structs("Policies"))+len(token.Structs("Roles"))+len(token.Structs("ServiceIdentities")) == 0
	if (!linked && !legacy) || (localOnly && !token.Bool("Local")) {
		return nil
	}
	expires, err := token.Time("ExpirationTime")
	if err != nil {
		return err
	}
	if !expires.IsZero() && expires.Before(until) {
		until = expires
	}
	m[sha256.Sum256([]byte(token.String("SecretID")))] = until
	return nil
}

// newestSnapshot returns the state file with the highest index, or "". Raft names a snapshot by its term, index and Unix milliseconds.
func newestSnapshot(dataDir string) (newest string, taken time.Time) {
	var highest []int64
	for _, name := range snapshotStates(dataDir) {
		var term, index, ms int64
		_, err := fmt.Sscanf(name, "raft/snapshots/%d-%d-%d", &term, &index, &ms)
		if order := []int64{index, ms}; err == nil && slices.Compare(order, highest) > 0 {
			newest, taken, highest = name, time.UnixMilli(ms), order
		}
	}
	return newest, taken
}
