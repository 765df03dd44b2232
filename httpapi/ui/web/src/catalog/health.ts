import { compareNames } from './compareNames';
import type { Check, Entry, ServiceSummary } from './types';

/** In the order in which lists show them. `empty` means that there are no checks. */
export const statuses = ['critical', 'warning', 'maintenance', 'sidecar-drained', 'passing', 'empty'] as const;
export type Status = (typeof statuses)[number];
export type Counts = Partial<Record<Status, number>>;

const maintenanceCheckID = /^_(node_maintenance$|service_maintenance:)/;
export const isMaintenance = (check: Pick<Check, 'CheckID'>) => maintenanceCheckID.test(check.CheckID);
export const isNodeCheck = (check: Check) => !check.ServiceID;

export function checkStatus(check: Pick<Check, 'CheckID' | 'Status'>): Status {
  if (isMaintenance(check)) return 'maintenance';
  return check.Status === 'passing' || check.Status === 'warning' ? check.Status : 'critical';
}

export function tally(all: Status[]) {
  const counts: Counts = {};
  for (const status of all) counts[status] = (counts[status] ?? 0) + 1;
  return counts;
}

export const worst = (counts: Counts) => statuses.find((status) => counts[status]) ?? 'empty';

/** The status of a node or instance. Maintenance wins, because checks are expected to fail during it. */
export const statusOf = (checks: Check[]) => (checks.some(isMaintenance) ? 'maintenance' : worst(tally(checks.map(checkStatus))));

/** Returns what the status of a sidecar means for its instance. DNS still returns an instance whose sidecar is drained. */
export const ofSidecar = <T extends string>(status: T) => (status === 'maintenance' ? 'sidecar-drained' : status);

/** Groups an instance's checks into those of itself and its node, and those of each sidecar, with the status of each group. */
function checkGroups({ Service, Checks }: Entry) {
  const own = Service.ID.toLowerCase();
  const owner = ({ ServiceID }: Check) => (ServiceID.toLowerCase() === own ? '' : ServiceID.toLowerCase());
  return [...Map.groupBy(Checks, owner)].map(([sidecar, checks]) => ({
    checks,
    status: sidecar ? ofSidecar(statusOf(checks)) : statusOf(checks),
  }));
}

/** Returns an instance's status, and the checks that decide it. A drained sidecar hides only its own failing checks. */
export function instanceHealth(entry: Entry): { status: Status; checks: Check[] } {
  const groups = checkGroups(entry);
  const counts = tally(groups.map((group) => group.status));
  const status = counts.maintenance ? 'maintenance' : worst(counts);
  return { status, checks: groups.filter((group) => group.status === status).flatMap((group) => group.checks) };
}

/** Counts a summary's instances by health, or else its checks. */
export function summaryCounts({ InstanceHealth: health, ...service }: ServiceSummary): Counts {
  if (!health) return { critical: service.ChecksCritical, warning: service.ChecksWarning, passing: service.ChecksPassing };
  const { Critical: critical, Warning: warning, Maintenance, SidecarDrained = 0, Passing: passing, Unchecked: empty } = health;
  return { critical, warning, maintenance: Maintenance - SidecarDrained, 'sidecar-drained': SidecarDrained, passing, empty };
}

/** Sorts the unhealthiest rows first. */
export const healthRank = ({ status }: { status: Status }) => statuses.indexOf(status);

export const unhealthyFirst = <T extends { status: Status }>(rows: T[], name: (row: T) => string) =>
  rows.toSorted((a, b) => healthRank(a) - healthRank(b) || compareNames(name(a), name(b)));
