import type { Check, ServiceSummary } from './types';

/** In the order in which lists show them. `empty` means that there are no checks. */
export const statuses = ['critical', 'warning', 'maintenance', 'passing', 'empty'] as const;
export type Status = (typeof statuses)[number];
export type Counts = Partial<Record<Status, number>>;

export const maintenanceCheckID = /^_(node_maintenance$|service_maintenance:)/;
export const isMaintenance = (check: Check) => maintenanceCheckID.test(check.CheckID);
export const isNodeCheck = (check: Check) => !check.ServiceID;

export function checkStatus(check: Check): Status {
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

/** Separates a summary's maintenance checks, which servers count as critical. */
export const summaryCounts = (service: ServiceSummary, maintenance = 0): Counts => ({
  critical: Math.max(0, service.ChecksCritical - maintenance),
  warning: service.ChecksWarning,
  maintenance,
  passing: service.ChecksPassing,
});

const collator = new Intl.Collator(undefined, { numeric: true });

export const unhealthyFirst = <T extends { status: Status }>(rows: T[], name: (row: T) => string) =>
  rows.toSorted((a, b) => statuses.indexOf(a.status) - statuses.indexOf(b.status) || collator.compare(name(a), name(b)));
