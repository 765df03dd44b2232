package initialize

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"github.com/google/uuid"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/textfile"
)

// Names of the standard tokens. An agent's token has the agent's name.
const (
	dnsToken         = "dns"
	metricsToken     = "metrics"
	uiToken          = "ui"
	replicationToken = "replication"
)

const (
	recordsFile     = "tokens.json"
	agentTokensFile = "tokens.hcl"
)

// A tokenRecord is a standard token. Its secret is generated and saved before the token is created, so that it can be in
// an agent's files from the start, and an interrupted command loses nothing.
type tokenRecord struct {
	AccessorID, SecretID string
	Serial               int  `json:",omitempty"` // the order of generation; see serialFormat
	Created              bool `json:",omitempty"` // it has existed in the cluster, so a missing token was deleted
	Removed              bool `json:",omitempty"` // it must not exist: lictor init remove has dropped its agent, or it is retired
}

// tokenRecords is the content of recordsFile, by token name.
type tokenRecords map[string]*tokenRecord

// retire frees a token's name. It retains the record as NAME/ACCESSOR, because a snapshot restore can bring the token back.
func (records tokenRecords) retire(name string) {
	if r := records[name]; r != nil {
		r.Removed = true
		records[name+"/"+r.AccessorID] = r
		delete(records, name)
	}
}

// tokenNames lists the tokens that the cluster needs.
func (cl *cluster) tokenNames() []string {
	var names []string
	if cl.Primary != "" {
		names = append(names, replicationToken)
	}
	for _, a := range cl.agents {
		names = append(names, a.Name)
	}
	names = append(names, dnsToken)
	if cl.Production {
		names = append(names, metricsToken, uiToken)
	}
	return names
}

// readTokens returns an empty map for a cluster whose tokens have not been generated.
func (cl *cluster) readTokens() (tokenRecords, error) {
	records := tokenRecords{}
	text, err := textfile.Read(cl.path(recordsFile))
	if errors.Is(err, fs.ErrNotExist) {
		if inUse := cl.path(cl.agents[0].dir, agentTokensFile); exists(inUse) {
			return nil, cli.Failf("%s exists, but %s does not. Restore it from your copy of the directory", inUse, cl.path(recordsFile))
		}
		return records, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &records)
	}
	if err == nil && records == nil {
		err = errors.New("it is not a JSON object")
	}
	for name, r := range records {
		if err == nil && (r == nil || uuid.Validate(r.AccessorID) != nil || uuid.Validate(r.SecretID) != nil) {
			err = errors.New("the token " + name + " needs an AccessorID and a SecretID")
		}
	}
	if err != nil {
		return nil, cli.Failf("Error reading %s: %w", cl.path(recordsFile), err)
	}
	return records, nil
}

func (cl *cluster) saveTokens(records tokenRecords) error {
	w := &writer{cluster: cl}
	w.json(cl.path(recordsFile), records, certfile.SecretMode)
	return w.err
}

// updateTokens generates the tokens that have no record or are named in replace, and writes each secret to the files that
// use it. It returns those of them that changed.
func (cl *cluster) updateTokens(replace []string) (changed []string, err error) {
	records, err := cl.readTokens()
	if err != nil {
		return nil, err
	}
	for _, name := range cl.tokenNames() {
		if records[name] == nil || slices.Contains(replace, name) {
			records.retire(name)
			records[name] = &tokenRecord{AccessorID: uuid.NewString(), SecretID: uuid.NewString(), Serial: records.lastSerial() + 1}
		}
		records[name].Removed = false // an operator has moved the agent's directory back
	}
	if err := cl.saveTokens(records); err != nil {
		return nil, err
	}
	w := &writer{cluster: cl}
	for _, a := range cl.agents {
		secrets := map[string]string{"agent": records[a.Name].SecretID, "dns": records[dnsToken].SecretID}
		if a.Server && cl.Primary != "" {
			secrets["replication"] = records[replicationToken].SecretID
		}
		w.template(cl.path(a.dir, agentTokensFile), tokenConfiguration, secrets, certfile.SecretMode)
	}
	if cl.Production {
		w.file(cl.path("prometheus", "token"), []byte(records[metricsToken].SecretID+"\n"), certfile.SecretMode)
		w.file(cl.path("ui.token"), []byte(records[uiToken].SecretID+"\n"), certfile.SecretMode)
	}
	return w.changed, w.err
}
