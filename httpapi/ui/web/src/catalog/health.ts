import { compareNames } from './compareNames';
import type { Check, ServiceSummary } from './types';

/** In the order in which lists show them. `empty` means that there are no checks. */
export const statuses = ['critical', 'warning', 'maintenance', 'passing', 'empty'] as const;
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

/** Counts a summary's instances by health, or else its checks. */
export function summaryCounts({ InstanceHealth: health, ...service }: ServiceSummary): Counts {
  if (!health) return { critical: service.ChecksCritical, warning: service.ChecksWarning, passing: service.ChecksPassing };
  const { Critical: critical, Warning: warning, Maintenance: maintenance, Passing: passing, Unchecked: empty } = health;
  return { critical, warning, maintenance, passing, empty };
}

/** Sorts the unhealthiest rows first. */
export const healthRank = ({ status }: { status: Status }) => statuses.indexOf(status);

export const unhealthyFirst = <T extends { status: Status }>(rows: T[], name: (row: T) => string) =>
  rows.toSorted((a, b) => healthRank(a) - healthRank(b) || compareNames(name(a), name(b)));
