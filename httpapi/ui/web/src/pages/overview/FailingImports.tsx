import { withParams } from '../../api/client';
import { useQuery, type Query } from '../../api/useQuery';
import { href } from '../../app/router';
import { summaryCounts } from '../../catalog/health';
import { serviceHref } from '../../catalog/names';
import { StatusCounts } from '../../catalog/Status';
import type { ServiceSummary } from '../../catalog/types';
import { Card } from '../../components/Page';
import { Table } from '../../components/Table';

interface Imports {
  Matches: number;
  Services: ServiceSummary[];
}

const selection = { kind: 'imported', status: 'critical,warning' };

/** Follows the imported services with failing instances. The totals count those, but the watch of checks is local. */
export const useFailingImports = () =>
  useQuery<Imports>('/v1/internal/ui/services/page', { params: selection, poll: 10_000, stopIfDenied: true });

/** It is hidden if there are none. */
export function FailingImports({ query: { data, error } }: { query: Query<Imports> }) {
  if (error || !data?.Matches) return null;
  const all = <a href={withParams(href('services'), selection)}>Show all {data.Matches.toLocaleString()}</a>;
  return (
    <Card title="Failing imported services" actions={data.Matches > data.Services.length && all}>
      <Table
        label="Imported services"
        rows={data.Services}
        rowKey={(s) => serviceHref(s.Name, s.PeerName)}
        empty={null}
        columns={[
          { title: 'Service', cell: (s) => <a href={serviceHref(s.Name, s.PeerName)}>{s.Name}</a> },
          { title: 'Peer', cell: (s) => s.PeerName },
          { title: 'Health', cell: (s) => <StatusCounts counts={summaryCounts(s)} /> },
        ]}
      />
    </Card>
  );
}
