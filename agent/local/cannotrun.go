package local

import (
	"context"
	"errors"
	"fmt"

	"lictor/catalog"
	"lictor/catalog/checkrule"
)

var errDamaged = errors.New("its file in the data directory is damaged")

// markCannotRun makes a stored check critical for good, because its service would pass without it. Its file is unchanged, so the
// check runs again after a start without the cause. The caller holds mu.
func (l loader) markCannotRun(c *check, cause error) {
	remedy := "Register its service again, or deregister the check."
	if c.row.ServiceID == "" {
		remedy = "Register the check again, or deregister it."
	}
	row := *c.row
	row.Status = catalog.Critical
	row.Output = checkrule.StoredOutput(fmt.Sprintf("The check cannot run: %v. %s", cause, remedy), l.settings.DiscardCheckOutput)
	c.row, c.resumed = &row, resumption{}
	c.cannotRun, c.hasResult, c.failed = true, true, true
	l.Log.Warn("persisted check cannot run, and stays critical", "check", row.CheckID, "service", row.ServiceID, "error", cause)
}

// restoreDamaged adds a critical check in place of one whose file is quarantined. The substitute has no type. The caller holds the ID locks.
func (l loader) restoreDamaged(id, serviceID string) error {
	if !l.persister.disk.wasQuarantined(id) || l.CheckRow(id) != nil {
		return nil
	}
	svc, _ := l.Service(serviceID)
	if serviceID != "" && svc == nil {
		return nil
	}
	if drain := catalog.MaintenanceCheck(serviceID, ""); drain.CheckID == id {
		return l.maintainer.setMaintenance(true, "", drain)
	}
	d := &catalog.CheckDefinition{ID: id, Name: id, ServiceID: serviceID}
	c := &check{def: d, row: checkOf(d, l.Node.Node, svc, false)}
	c.source = API
	l.mu.Lock()
	l.markCannotRun(c, errDamaged)
	l.mu.Unlock()
	if err := l.registrar.installCheck(c); err != nil {
		return err
	}
	return ignoreUnsaved(l.persister.flush(fileSet{{checkKind, id}: serviceID}))
}

// restoreDamagedFromCatalog calls restoreDamaged for the catalog's checks, which the first sync would remove. The power loss that
// has damaged a file may also have lost the checkpoint.
func (l loader) restoreDamagedFromCatalog(ctx context.Context, remote []*catalog.Check) {
	for _, row := range remote {
		l.mu.Lock()
		known := l.table.checks[row.CheckID] != nil // also if it has been removed since the start
		l.mu.Unlock()
		if known || !l.persister.disk.wasQuarantined(row.CheckID) {
			continue
		}
		_, err := l.persister.change(ctx, checkScope(row.CheckID, row.ServiceID), func() error { return l.restoreDamaged(row.CheckID, row.ServiceID) })
		if err != nil {
			l.Log.Warn("failed to replace a check whose file is damaged", "check", row.CheckID, "error", err)
		}
	}
}
