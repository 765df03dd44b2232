import { apiPath } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { AddressCell } from '../../catalog/Details';
import { statusOf, unhealthyFirst } from '../../catalog/health';
import { instanceAddress, metaTerms } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import { sortedTags } from '../../catalog/sorting';
import { StatusBadge } from '../../catalog/Status';
import type { Entry } from '../../catalog/types';
import { Badge, Tags } from '../../components/Badge';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { breadcrumbs, StateNotice, type Peering } from './peerings';

const key = ({ Node, Service }: Entry) => JSON.stringify([Service.ID, Node.Node]);

/** Lists the instances without links, because the instance and node pages show the local catalog. */
export function ImportedServicePage({ peer, name }: { peer: string; name: string }) {
  const query = useQuery<Entry[]>(apiPath`/v1/health/service/${name}`, { params: { peer }, blocking: true });
  const peering = useQuery<Peering>(apiPath`/v1/peering/${peer}`, { blocking: true }).data;
  const rows = (query.data ?? []).map((entry) => ({ ...entry, status: statusOf(entry.Checks) }));
  return (
    <Page
      title={name}
      subtitle={<Badge tone="info">Imported from {peer}</Badge>}
      breadcrumbs={[...breadcrumbs(), { title: peer, href: href('peers', peer) }]}
    >
      <StateNotice state={peering?.State} />
      {rows.some(({ status }) => status === 'critical' || status === 'warning') && (
        <p class="notice info">
          The peer {peer} reports failing instances, but exports only their status. To see the check and its output, open this
          service in that cluster.
        </p>
      )}
      <QueryState query={query}>
        {() => (
          <SearchTable
            label="Instances"
            rows={unhealthyFirst(rows, key)}
            rowKey={key}
            terms={(e) => [e.Service.ID, e.Node.Node, instanceAddress(e), e.Service.Tags, metaTerms(e.Service.Meta)]}
            health={(e) => [e.status]}
            columns={[
              { title: 'Instance', cell: (e) => <strong>{e.Service.ID}</strong> },
              { title: 'Health', cell: (e) => <StatusBadge status={e.status} /> },
              {
                title: 'Node',
                cell: (e) => (
                  <span class="node-name" title={e.Node.Node}>
                    {e.Node.Node}
                  </span>
                ),
              },
              { title: 'Address', cell: (e) => <AddressCell entry={e} /> },
              {
                title: 'Tags and metadata',
                class: 'wide-only',
                cell: (e) => <Tags tags={[...sortedTags(e.Service.Tags), ...metaTerms(e.Service.Meta)]} />,
              },
            ]}
            empty={<Empty title="No instances">The peer exports none, or your token cannot read them.</Empty>}
          />
        )}
      </QueryState>
    </Page>
  );
}
