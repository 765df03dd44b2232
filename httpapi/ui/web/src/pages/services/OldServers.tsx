import type { Query } from '../../api/useQuery';
import { useWatch } from '../../api/useWatch';
import { href } from '../../app/router';
import { checkStatus, tally, unhealthyFirst, worst } from '../../catalog/health';
import { SearchTable } from '../../catalog/SearchTable';
import { sortedTags } from '../../catalog/sorting';
import { StatusCounts } from '../../catalog/Status';
import type { Check, ServiceSummary } from '../../catalog/types';
import { Tags } from '../../components/Badge';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';

/** Servers of version 0.1.0 do not implement the queries behind /v1/internal/ui. */
export const lacksSummaries = (query: Query<unknown>) => query.error?.status === 501;

export function UpgradeNotice({ missing }: { missing: string }) {
  return (
    <div class="notice warning" role="note">
      <strong>The servers are too old to provide service summaries</strong>
      Upgrade every server in this datacenter to see {missing}.
    </div>
  );
}

/** The service list without summaries. */
export function BasicServiceList() {
  const query = useWatch<{ services: Pick<ServiceSummary, 'Name' | 'Tags'>; checks: Check }>({
    services: true,
    checks: ['critical', 'warning'],
  });
  const failing = Map.groupBy(query.data?.checks ?? [], (check) => check.ServiceName);
  const rows = (query.data?.services ?? []).map((service) => {
    const counts = tally(failing.get(service.Name)?.map(checkStatus) ?? []);
    return { ...service, counts, status: worst(counts) };
  });
  return (
    <Page title="Services">
      <UpgradeNotice missing="instance counts and node failures in this list" />
      <QueryState query={query}>
        {() => (
          <SearchTable
            label="Services"
            rows={unhealthyFirst(rows, (s) => s.Name)}
            rowKey={(s) => s.Name}
            terms={(s) => [s.Name, s.Tags]}
            columns={[
              { title: 'Service', sortKey: (s) => s.Name, cell: (s) => <a href={href('services', s.Name)}>{s.Name}</a> },
              { title: 'Service checks', cell: (s) => <StatusCounts counts={s.counts} none="None failing" /> },
              { title: 'Tags', class: 'wide-only', cell: (s) => <Tags tags={sortedTags(s.Tags)} /> },
            ]}
            empty={<Empty title="No services">None is registered, or your token cannot read any.</Empty>}
          />
        )}
      </QueryState>
    </Page>
  );
}
