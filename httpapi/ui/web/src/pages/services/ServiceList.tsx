import { useQueryParam } from '../../app/router';
import { kindTitles, serviceHref } from '../../catalog/names';
import { PagedTable } from '../../catalog/PagedTable';
import { sortedTags } from '../../catalog/sorting';
import type { ServiceSummary } from '../../catalog/types';
import { knownValues, usePage, type PageCounts } from '../../catalog/usePage';
import { Badge, Tags } from '../../components/Badge';
import { Select } from '../../components/Form';
import { count } from '../../components/format';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { healthColumn, withHealth } from './serviceHealth';

interface ServicePage extends PageCounts {
  AllKinds: number;
  InstanceCount: number;
  Services: ServiceSummary[];
}

// In a busy cluster every request makes a server scan the catalog.
const minRefreshInterval = 2000;

const inMesh = (s: ServiceSummary) => s.ConnectNative || s.ConnectedWithProxy || s.ConnectedWithGateway;

const kinds: [string, string][] = [
  ['', 'Services and gateways'],
  ['service', 'Service'],
  ['in-mesh', 'In the mesh'],
  ['not-in-mesh', 'Not in the mesh'],
  ['imported', 'Imported from a peer'],
  ...Object.entries(kindTitles),
];

const kindValues = kinds.map(([value]) => value).filter(Boolean);

const describe = (s: ServiceSummary) =>
  [kindTitles[s.Kind ?? ''], inMesh(s) && 'In the mesh', ...(s.ExternalSources ?? [])].filter(Boolean).join(' · ');

export function ServiceList() {
  const [kind, setKind] = useQueryParam('kind');
  const query = usePage<ServicePage>('/v1/internal/ui/services/page', {
    params: { kind: knownValues(kind, kindValues) },
    sortKeys: ['service', 'health', 'instances'],
    poll: minRefreshInterval,
  });
  const rows = query.data?.Services.map(withHealth) ?? [];
  return (
    <Page
      title="Services"
      subtitle={query.data && `${count(query.data.Total, 'service')}, ${count(query.data.InstanceCount, 'instance')}`}
    >
      <QueryState query={query}>
        {(page) => (
          <PagedTable
            label="Services"
            counts={page}
            paging={query}
            rows={rows}
            rowKey={(s) => serviceHref(s.Name, s.PeerName)}
            health
            columns={[
              {
                title: 'Service',
                sortKey: true,
                cell: (s) => (
                  <>
                    <a href={serviceHref(s.Name, s.PeerName)}>{s.Name}</a>
                    {s.PeerName && (
                      <>
                        {' '}
                        <Badge tone="info">Imported from {s.PeerName}</Badge>
                      </>
                    )}
                    <div class="catalog-excerpt">{describe(s)}</div>
                  </>
                ),
              },
              { ...healthColumn(rows), sortName: 'health' },
              { title: 'Tags', class: 'wide-only', cell: (s) => <Tags tags={abbreviate(sortedTags(s.Tags))} /> },
              {
                title: 'Instances',
                class: 'end',
                sortKey: true,
                cell: (s) => s.InstanceCount.toLocaleString(),
              },
            ]}
            empty={
              page.AllKinds ? (
                <Empty title="No services of this type" />
              ) : (
                <Empty title="No services">
                  Register one with <code>lictor services register</code>, or log in with a token that can read services and
                  nodes.
                </Empty>
              )
            }
          >
            {page.AllKinds > 0 && <Select compact label="Type" value={kind} onChange={setKind} options={kinds} />}
          </PagedTable>
        )}
      </QueryState>
    </Page>
  );
}

function abbreviate(tags: string[]) {
  return tags.length > 6 ? [...tags.slice(0, 5), `+${tags.length - 5} more`] : tags;
}
