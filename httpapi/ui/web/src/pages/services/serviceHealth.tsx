import { healthRank, summaryCounts, unhealthyFirst, worst, type Status } from '../../catalog/health';
import { StatusCounts } from '../../catalog/Status';
import type { ServiceSummary } from '../../catalog/types';
import '../../catalog/catalog.css';

/** The parameters that make a summary endpoint count instances by health. */
export const withInstanceHealth = { 'instance-health': true };

export function withHealth(service: ServiceSummary) {
  const counts = summaryCounts(service);
  return { ...service, counts, status: worst(counts) };
}

/** Sorts summaries by health. */
export const healthRows = (services?: ServiceSummary[] | null) =>
  unhealthyFirst((services ?? []).map(withHealth), (row) => row.Name);

type Row = ReturnType<typeof healthRows>[number];

const planned = ['maintenance', 'sidecar-drained'] as const;

export const serviceStatuses = (row: Row): Status[] => [
  row.status,
  ...planned.filter((status) => row.counts[status] && status !== row.status),
];

/** Consul servers count only checks, and the title says so. */
export const healthColumn = (rows: Row[]) => ({
  title: rows.every((row) => row.InstanceHealth) ? 'Health' : 'Checks',
  sortKey: healthRank,
  cell: ({ counts, InstanceHealth }: Row) => (
    <>
      <StatusCounts counts={counts} />
      {InstanceHealth?.MaintenanceReason && <div class="catalog-excerpt">{InstanceHealth.MaintenanceReason}</div>}
    </>
  ),
});
