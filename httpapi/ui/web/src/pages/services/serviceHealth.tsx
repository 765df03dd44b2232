import { useMemo } from 'preact/hooks';
import { useWatch } from '../../api/useWatch';
import { Cause } from '../../catalog/Checks';
import { isNodeCheck, maintenanceCheckID, summaryCounts, unhealthyFirst, worst, type Status } from '../../catalog/health';
import { StatusCounts } from '../../catalog/Status';
import type { Check, ServiceSummary } from '../../catalog/types';

function toRows(services: ServiceSummary[], maintenanceChecks: Check[]) {
  const byNode = new Map(maintenanceChecks.filter(isNodeCheck).map((check) => [check.Node.toLowerCase(), check]));
  const byService = Map.groupBy(maintenanceChecks, (check) => check.ServiceName);
  const rows = services.map((service) => {
    const ofNodes = byNode.size ? [...new Set(service.Nodes)].flatMap((node) => byNode.get(node.toLowerCase()) ?? []) : [];
    // The checks are local, and a peer can use the same service and node names.
    const maintenance = service.PeerName ? [] : [...(byService.get(service.Name) ?? []), ...ofNodes];
    const counts = summaryCounts(service, maintenance.length);
    return { ...service, maintenance, counts, status: worst(counts) };
  });
  return unhealthyFirst(rows, (row) => row.Name);
}

type Row = ReturnType<typeof toRows>[number];

/** Sorts summaries by health and adds their maintenance checks. */
export function useServiceHealth(services?: ServiceSummary[] | null) {
  const { data } = useWatch<{ checks: Check }>(
    { checks: 'critical' },
    { filter: `CheckID matches "${maintenanceCheckID.source}"` },
  );
  return useMemo(() => toRows(services ?? [], data?.checks ?? []), [services, data]);
}

export const serviceStatuses = (row: Row): Status[] => (row.maintenance.length ? [row.status, 'maintenance'] : [row.status]);

export const checksColumn = {
  title: 'Checks',
  cell: (row: Row) => (
    <>
      <StatusCounts counts={row.counts} />
      <Cause checks={row.maintenance} />
    </>
  ),
};
