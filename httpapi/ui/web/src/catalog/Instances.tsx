import { Tags } from '../components/Badge';
import { Empty } from '../components/States';
import type { Column } from '../components/Table';
import { Cause } from './Checks';
import { AddressCell } from './Details';
import { healthRank, instanceHealth, unhealthyFirst, type Status } from './health';
import { HealthAge } from './history/Age';
import type { History } from './history/events';
import { Strip, StripLegend } from './history/Strip';
import { instanceAddress, instanceHref, instanceLocality, metaTerms } from './names';
import { origin } from './Origin';
import { PagedTable } from './PagedTable';
import { SearchTable } from './SearchTable';
import { sortedTags, type SortableColumn } from './sorting';
import { StatusBadge } from './Status';
import type { Entry } from './types';
import type { PageCounts, Paging } from './usePage';

type Row = Entry & { status: Status };

interface Props {
  entries: Entry[];
  /** Links to the node or the service of each instance. */
  parent: SortableColumn<Entry>;
  history?: History;
  /** Set if `entries` is a page that the server has searched and sorted. */
  page?: { counts: PageCounts; paging: Paging };
}

function columns({ parent, history }: Props): SortableColumn<Row>[] {
  const strips: Column<Entry>[] = history
    ? [{ title: 'Last 24 hours', class: 'wide-only', cell: (e) => <Strip history={history} subject={e} /> }]
    : [];
  return [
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
          <Cause checks={instanceHealth(e).checks} named={e.status === 'sidecar-drained'} />
        </>
      ),
    },
    ...strips,
    parent,
    { title: 'Address', class: 'wide-only', sortKey: instanceAddress, cell: (e) => <AddressCell entry={e} /> },
    { title: 'Tags', class: 'wide-only', cell: (e) => <Tags tags={sortedTags(e.Service.Tags)} /> },
  ];
}

const terms = (e: Entry) => [
  e.Service.ID,
  e.Service.Service,
  e.Node.Node,
  instanceAddress(e),
  instanceLocality(e),
  origin(e.Node),
  e.Service.Tags,
  metaTerms(e.Service.Meta),
];

export function Instances(props: Props) {
  const { entries, history, page } = props;
  const rows = entries.map((entry) => ({ ...entry, status: instanceHealth(entry).status }));
  const table = {
    label: 'Instances',
    rowKey: instanceHref,
    columns: columns(props),
    empty: <Empty title="No instances">None is registered, or your token lacks read access to the service or the node.</Empty>,
  };
  return (
    <>
      {page ? (
        <PagedTable<Row> {...table} {...page} rows={rows} health />
      ) : (
        <SearchTable<Row>
          {...table}
          rows={unhealthyFirst(rows, (e) => `${e.Service.ID} ${e.Node.Node}`)}
          terms={terms}
          health={(e) => [e.status]}
        />
      )}
      {history && rows.length > 0 && (
        <div class="wide-only">
          <StripLegend />
        </div>
      )}
    </>
  );
}
