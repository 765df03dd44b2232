import { useQuery } from '../../api/useQuery';
import { href } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { serviceHref } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import { sortedTags } from '../../catalog/sorting';
import type { ServiceSummary } from '../../catalog/types';
import { Tags } from '../../components/Badge';
import { Empty, QueryState } from '../../components/States';
import { entryPath, type Entry } from '../config/entries';
import { healthColumn, healthRows, serviceStatuses, withInstanceHealth } from '../services/serviceHealth';
import type { Peering } from './peerings';

export function ImportedServices({ peer }: { peer: string }) {
  const query = useQuery<ServiceSummary[] | null>('/v1/internal/ui/services', {
    params: { peer, ...withInstanceHealth },
    blocking: true,
    poll: 2000,
  });
  const rows = healthRows(query.data);
  return (
    <QueryState query={query}>
      {() => (
        <SearchTable
          label="Imported services"
          rows={rows}
          rowKey={(s) => s.Name}
          terms={(s) => [s.Name, s.Tags]}
          health={serviceStatuses}
          columns={[
            { title: 'Service', sortKey: (s) => s.Name, cell: (s) => <a href={serviceHref(s.Name, peer)}>{s.Name}</a> },
            healthColumn(rows),
            { title: 'Tags', class: 'wide-only', cell: (s) => <Tags tags={sortedTags(s.Tags)} /> },
            { title: 'Instances', class: 'end', sortKey: (s) => s.InstanceCount, cell: (s) => s.InstanceCount.toLocaleString() },
          ]}
          empty={
            <Empty title="No imported services">
              The peer exports no instances to this cluster, or your token cannot read them.
            </Empty>
          }
        />
      )}
    </QueryState>
  );
}

export function ExportedServices({ peering }: { peering: Peering }) {
  const entry = useQuery<Entry | null>(entryPath('exported-services', 'default'), { optional: true }).data;
  return (
    <SearchTable
      label="Exported services"
      rows={peering.StreamStatus.ExportedServices?.toSorted() ?? []}
      rowKey={(name) => name}
      terms={(name) => [name]}
      columns={[{ title: 'Service', cell: (name) => <a href={serviceHref(name)}>{name}</a> }]}
      empty={
        <Empty title="No exported services">
          Services appear here once the peering is active and the exported-services config entry lists {peering.Name} as their
          consumer.
        </Empty>
      }
    >
      {entry !== undefined && (
        <IfAllowed to={[['mesh', 'write']]}>
          <a
            class="button"
            href={entry ? href('config', 'exported-services', 'default') : href('config', 'create', 'exported-services')}
          >
            Edit exports
          </a>
        </IfAllowed>
      )}
    </SearchTable>
  );
}
