import { Tags } from '../components/Badge';
import { Empty } from '../components/States';
import type { Column } from '../components/Table';
import { Cause } from './Checks';
import { AddressCell } from './Details';
import { healthRank, statusOf, unhealthyFirst } from './health';
import { HealthAge } from './history/Age';
import type { History } from './history/events';
import { Strip, StripLegend } from './history/Strip';
import { instanceAddress, instanceHref, instanceLocality, metaTerms } from './names';
import { origin } from './Origin';
import { SearchTable } from './SearchTable';
import { sortedTags, type SortableColumn } from './sorting';
import { StatusBadge } from './Status';
import type { Entry } from './types';

/** Lists instances. The `parent` column links to the node or the service of each. */
export function Instances({ entries, parent, history }: { entries: Entry[]; parent: SortableColumn<Entry>; history?: History }) {
  const rows = entries.map((entry) => ({ ...entry, status: statusOf(entry.Checks) }));
  const strips: Column<Entry>[] = history
    ? [{ title: 'Last 24 hours', class: 'wide-only', cell: (e) => <Strip history={history} subject={e} /> }]
    : [];
  return (
    <>
      <SearchTable<(typeof rows)[number]>
        label="Instances"
        rows={unhealthyFirst(rows, (e) => `${e.Service.ID} ${e.Node.Node}`)}
        rowKey={instanceHref}
        terms={(e) => [
          e.Service.ID,
          e.Service.Service,
          e.Node.Node,
          instanceAddress(e),
          instanceLocality(e),
          origin(e.Node),
          e.Service.Tags,
          metaTerms(e.Service.Meta),
        ]}
        health={(e) => [e.status]}
        columns={[
          {
            title: 'Instance',
            sortKey: (e) => e.Service.ID,
            cell: (e) => (
              <a class="catalog-name" href={instanceHref(e)}>
                {e.Service.ID}
              </a>
            ),
          },
          {
            title: 'Health',
            sortKey: healthRank,
            cell: (e) => (
              <>
                <StatusBadge status={e.status} /> <HealthAge history={history} subject={e} />
                <Cause checks={e.Checks} />
              </>
            ),
          },
          ...strips,
          parent,
          { title: 'Address', class: 'wide-only', sortKey: instanceAddress, cell: (e) => <AddressCell entry={e} /> },
          { title: 'Tags', class: 'wide-only', cell: (e) => <Tags tags={sortedTags(e.Service.Tags)} /> },
        ]}
        empty={
          <Empty title="No instances">None is registered, or your token lacks read access to the service or the node.</Empty>
        }
      />
      {history && rows.length > 0 && (
        <div class="wide-only">
          <StripLegend />
        </div>
      )}
    </>
  );
}
