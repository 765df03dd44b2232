import { settings } from '../../app/settings';
import { Cause } from '../../catalog/Checks';
import { checkStatus, isNodeCheck, statusOf, tally } from '../../catalog/health';
import { OriginBadge } from '../../catalog/Origin';
import { PagedTable } from '../../catalog/PagedTable';
import { StatusBadge, StatusCounts } from '../../catalog/Status';
import type { Check, Node } from '../../catalog/types';
import { usePage, type PageCounts } from '../../catalog/usePage';
import { Badge } from '../../components/Badge';
import { count } from '../../components/format';
import { NodeLink } from '../../components/NodeLink';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { useAgents } from './agents';
import { useUnchecked } from './useUnchecked';

interface NodePage extends PageCounts {
  /** `Checks` has only the critical and warning ones. */
  Nodes: { Node: Node; Checks: Check[] }[];
}

function toRow({ Node, Checks }: NodePage['Nodes'][number], unchecked: Set<string>) {
  const nodeChecks = Checks.filter(isNodeCheck);
  const serviceChecks = Checks.filter((check) => !isNodeCheck(check));
  const passing = !nodeChecks.length && !unchecked.has(Node.Node);
  return { ...Node, nodeChecks, serviceChecks, status: passing ? 'passing' : statusOf(nodeChecks) } as const;
}

export function NodeList() {
  const query = usePage<NodePage>('/v1/internal/ui/nodes/page', { sortKeys: ['node', 'health', 'service-checks', 'address'] });
  const agents = useAgents(query.data?.Nodes.map((row) => row.Node.Node) ?? []);
  const unchecked = useUnchecked(query.data?.Nodes.map((row) => row.Node) ?? []);
  const versionColumn = { title: 'Version', class: 'wide-only', cell: (n: Node) => agents?.get(n.Node)?.version };
  return (
    <Page title="Nodes" subtitle={query.data && count(query.data.Total, 'node')}>
      <QueryState query={query}>
        {(page) => (
          <PagedTable
            label="Nodes"
            counts={page}
            paging={query}
            rows={page.Nodes.map((row) => toRow(row, unchecked))}
            rowKey={(n) => n.Node}
            health
            // The servers read only failing checks for this list, so they cannot tell these two apart.
            healthTitles={{ passing: 'Passing or no checks' }}
            columns={[
              {
                title: 'Node',
                sortKey: true,
                cell: (n) => (
                  <>
                    <NodeLink node={n.Node} /> <OriginBadge node={n} />
                    {agents?.get(n.Node)?.leader && <Badge tone="info">Leader</Badge>}
                    <small class="narrow-only">{versionColumn.cell(n)}</small>
                  </>
                ),
              },
              {
                title: 'Health',
                sortKey: true,
                cell: (n) => (
                  <>
                    <StatusBadge status={n.status} />
                    <Cause checks={n.nodeChecks} />
                  </>
                ),
              },
              {
                title: 'Service checks',
                sortKey: true,
                cell: (n) => (
                  <>
                    <StatusCounts counts={tally(n.serviceChecks.map(checkStatus))} none="None failing" />
                    <Cause checks={n.serviceChecks} />
                  </>
                ),
              },
              ...(agents ? [versionColumn] : []),
              { title: 'Address', class: 'wide-only', sortKey: true, cell: (n) => <code>{n.Address}</code> },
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
