import { useMemo } from 'preact/hooks';
import { useWatch } from '../../api/useWatch';
import { settings } from '../../app/settings';
import { Cause } from '../../catalog/Checks';
import { checkStatus, healthRank, isNodeCheck, statusOf, tally, unhealthyFirst, type Status } from '../../catalog/health';
import { metaTerms } from '../../catalog/names';
import { origin, OriginBadge } from '../../catalog/Origin';
import { SearchTable } from '../../catalog/SearchTable';
import { StatusBadge, StatusCounts } from '../../catalog/Status';
import type { Check, Node } from '../../catalog/types';
import { count } from '../../components/format';
import { NodeLink } from '../../components/NodeLink';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';

const statusOfFailing = (checks: Check[]): Status => (checks.length ? statusOf(checks) : 'passing');

function toRows(nodes: Node[], failing: Check[]) {
  const byNode = Map.groupBy(failing, (check) => check.Node.toLowerCase());
  const rows = nodes.map((node) => {
    const checks = byNode.get(node.Node.toLowerCase()) ?? [];
    const nodeChecks = checks.filter(isNodeCheck);
    const serviceChecks = checks.filter((check) => !isNodeCheck(check));
    return { ...node, nodeChecks, serviceChecks, status: statusOfFailing(nodeChecks) };
  });
  // Within a status, nodes with failing services come first.
  return unhealthyFirst(rows, (row) => `${row.serviceChecks.length ? 0 : 1} ${row.Node}`);
}

/** Reads only nodes and failing checks, so healthy instances cost nothing. */
export function NodeList() {
  const query = useWatch<{ nodes: Node; checks: Check }>({ nodes: true, checks: ['critical', 'warning'] });
  const rows = useMemo(() => (query.data ? toRows(query.data.nodes, query.data.checks) : []), [query.data]);
  return (
    <Page title="Nodes" subtitle={query.data && count(rows.length, 'node')}>
      <QueryState query={query}>
        {() => (
          <SearchTable
            label="Nodes"
            rows={rows}
            rowKey={(n) => n.Node}
            terms={(n) => [n.Node, n.Address, origin(n), metaTerms(n.Meta)]}
            health={(n) => [n.status]}
            columns={[
              {
                title: 'Node',
                sortKey: (n) => n.Node,
                cell: (n) => (
                  <>
                    <NodeLink node={n.Node} /> <OriginBadge node={n} />
                  </>
                ),
              },
              {
                title: 'Health',
                sortKey: healthRank,
                cell: (n) => (
                  <>
                    <StatusBadge status={n.status} />
                    <Cause checks={n.nodeChecks} />
                  </>
                ),
              },
              {
                title: 'Service checks',
                sortKey: (n) => healthRank({ status: statusOfFailing(n.serviceChecks) }),
                cell: (n) => (
                  <>
                    <StatusCounts counts={tally(n.serviceChecks.map(checkStatus))} none="None failing" />
                    <Cause checks={n.serviceChecks} />
                  </>
                ),
              },
              { title: 'Address', class: 'wide-only', sortKey: (n) => n.Address, cell: (n) => <code>{n.Address}</code> },
            ]}
            empty={
              <Empty title="No nodes">
                {settings.ACLs ? 'Log in with a token that can read nodes.' : 'Agents appear here after they join the cluster.'}
              </Empty>
            }
          />
        )}
      </QueryState>
    </Page>
  );
}
