import type { Query } from '../../api/useQuery';
import { useQueryParam } from '../../app/router';
import { settings } from '../../app/settings';
import { CheckAge } from '../../catalog/history/Age';
import type { History } from '../../catalog/history/events';
import { Badge } from '../../components/Badge';
import { matches, Search } from '../../components/Form';
import { NodeLink } from '../../components/NodeLink';
import { Empty } from '../../components/States';
import { Table } from '../../components/Table';
import { unplanned, type Check } from './check';
import { QueryCard } from './QueryCard';
import { ServiceCell } from './ServiceCell';

/** Also the sort key: "critical" precedes "warning". */
const key = (check: Check) => `${check.Status}\n${check.Node}\n${check.CheckID}`;

export function FailingChecks({ query, history }: { query: Query<{ checks: Check[] }>; history?: History }) {
  const [search, setSearch] = useQueryParam('search');
  const failing = { ...query, data: query.data && unplanned(query.data.checks) };
  return (
    <QueryCard title="Failing checks" query={failing} needs="node:read">
      {(checks) =>
        checks.length === 0 ? (
          <Empty title={settings.ACLs ? 'No failing checks are visible to your token' : 'No failing checks'} />
        ) : (
          <>
            <Search label="Search failing checks" value={search} onChange={setSearch} />
            <Table
              label="Failing checks"
              rowKey={key}
              empty={<Empty title="No failing check matches the search" />}
              rows={checks
                .filter((c) => matches(search, c.Status, c.Name, c.Node, c.ServiceName, c.ServiceID, c.CheckID, c.Output))
                .sort((a, b) => key(a).localeCompare(key(b)))}
              columns={[
                {
                  title: 'Status',
                  cell: (c) => (
                    <>
                      <Badge tone={c.Status}>{c.Status}</Badge> <CheckAge history={history} check={c} />
                      <div class="narrow-only">{c.Name}</div>
                    </>
                  ),
                },
                { title: 'Service', cell: (c) => <ServiceCell check={c} /> },
                { title: 'Node', cell: (c) => <NodeLink node={c.Node} /> },
                { title: 'Check', class: 'wide-only', cell: (c) => c.Name },
                { title: 'Output', class: 'wide-only', cell: (c) => <code class="excerpt">{c.Output || c.Notes}</code> },
              ]}
            />
          </>
        )
      }
    </QueryCard>
  );
}
