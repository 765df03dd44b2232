import { Tags } from '../components/Badge';
import { Empty } from '../components/States';
import type { Column } from '../components/Table';
import { Cause } from './Checks';
import { statusOf, unhealthyFirst } from './health';
import { instanceAddress, instanceHref, metaTerms } from './names';
import { SearchTable } from './SearchTable';
import { StatusBadge } from './Status';
import type { Entry } from './types';

/** Lists instances. The `parent` column links to the node or the service of each. */
export function Instances({ entries, parent }: { entries: Entry[]; parent: Column<Entry> }) {
  const rows = entries.map((entry) => ({ ...entry, status: statusOf(entry.Checks) }));
  return (
    <SearchTable<(typeof rows)[number]>
      label="Instances"
      rows={unhealthyFirst(rows, (e) => `${e.Service.ID} ${e.Node.Node}`)}
      rowKey={instanceHref}
      terms={(e) => [e.Service.ID, e.Service.Service, e.Node.Node, instanceAddress(e), e.Service.Tags, metaTerms(e.Service.Meta)]}
      health={(e) => [e.status]}
      columns={[
        { title: 'Instance', cell: (e) => <a href={instanceHref(e)}>{e.Service.ID}</a> },
        {
          title: 'Health',
          cell: (e) => (
            <>
              <StatusBadge status={e.status} />
              <Cause checks={e.Checks} />
            </>
          ),
        },
        parent,
        { title: 'Address', class: 'wide-only', cell: (e) => <code>{instanceAddress(e)}</code> },
        { title: 'Tags', class: 'wide-only', cell: (e) => <Tags tags={e.Service.Tags} /> },
      ]}
      empty={<Empty title="No instances">None is registered, or your token lacks read access to the service or the node.</Empty>}
    />
  );
}
