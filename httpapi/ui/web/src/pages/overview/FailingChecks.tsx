import type { Query } from '../../api/useQuery';
import { useQueryParam } from '../../app/router';
import { settings } from '../../app/settings';
import { CheckAge } from '../../catalog/history/Age';
import type { History } from '../../catalog/history/events';
import { Badge } from '../../components/Badge';
import { matches, Search } from '../../components/Form';
import { NodeLink } from '../../components/NodeLink';
import { Empty, ErrorNotice, Loading } from '../../components/States';
import { Table } from '../../components/Table';
import { unplanned, type Check } from './check';
import { QueryCard } from './QueryCard';
import { ServiceCell } from './ServiceCell';
import { useServicesByNode } from './useServicesByNode';

/** Also the sort key: "critical" precedes "warning". */
const key = (check: Check) => `${check.Status}\n${check.Node}\n${check.CheckID}`;

interface Props {
  query: Query<{ checks: Check[] }>;
  history?: History;
  /** An instance that is imported from a peer fails. */
  importsFail: boolean;
}

export function FailingChecks({ query, history, importsFail }: Props) {
  const [search, setSearch] = useQueryParam('search');
  const failing = { ...query, data: query.data && unplanned(query.data.checks) };
  // A failing node check fails every service on the node, so a search for one of them finds it.
  const services = useServicesByNode(Boolean(search && failing.data?.some((c) => !c.ServiceID)));
  const isFound = (c: Check) =>
    matches(search, c.Status, c.Name, c.Node, c.ServiceName || services.on(c.Node), c.ServiceID, c.CheckID, c.Output);
  const none = `No failing checks${importsFail ? ' in this cluster' : ''}${settings.ACLs ? ' are visible to your token' : ''}`;
  return (
    <QueryCard title="Failing checks" query={failing} needs="node:read">
      {(checks) =>
        checks.length === 0 ? (
          <Empty title={none} />
        ) : (
          <>
            <Search label="Search failing checks" value={search} onChange={setSearch} />
            <ErrorNotice error={services.error} />
            <Table
              label="Failing checks"
              rowKey={key}
              empty={services.loading ? <Loading /> : <Empty title="No failing check matches the search" />}
              rows={checks.filter(isFound).sort((a, b) => key(a).localeCompare(key(b)))}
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
                { title: 'Check', class: 'wide-only', cell: (c) => <div class="check-name">{c.Name}</div> },
                { title: 'Output', class: 'wide-only', cell: (c) => <code class="excerpt">{c.Output || c.Notes}</code> },
              ]}
            />
          </>
        )
      }
    </QueryCard>
  );
}
