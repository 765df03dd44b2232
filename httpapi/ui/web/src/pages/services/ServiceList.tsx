import { useMemo } from 'preact/hooks';
import { useQuery } from '../../api/useQuery';
import { useQueryParam } from '../../app/router';
import { kindTitles, serviceHref } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import { sortedTags } from '../../catalog/sorting';
import type { ServiceSummary } from '../../catalog/types';
import { Badge, Tags } from '../../components/Badge';
import { Select } from '../../components/Form';
import { count } from '../../components/format';
import { Page } from '../../components/Page';
import { Empty, QueryState } from '../../components/States';
import { BasicServiceList, lacksSummaries } from './OldServers';
import { healthColumn, healthRows, serviceStatuses, withInstanceHealth } from './serviceHealth';

// In a busy cluster every request makes a server scan the catalog.
const minRefreshInterval = 2000;

const inMesh = (s: ServiceSummary) => s.ConnectNative || s.ConnectedWithProxy || s.ConnectedWithGateway;

const kinds: [string, string][] = [
  ['', 'Services and gateways'],
  ['service', 'Service'],
  ['in-mesh', 'In the mesh'],
  ['not-in-mesh', 'Not in the mesh'],
  ...Object.entries(kindTitles),
];

function hasKind(service: ServiceSummary, kind: string) {
  if (!kind) return service.Kind !== 'connect-proxy'; // a sidecar's checks count towards its service
  if (service.Kind) return service.Kind === kind;
  return kind === 'service' || kind === (inMesh(service) ? 'in-mesh' : 'not-in-mesh');
}

const describe = (s: ServiceSummary) =>
  [kindTitles[s.Kind ?? ''], inMesh(s) && 'In the mesh', ...(s.ExternalSources ?? [])].filter(Boolean).join(' · ');

export function ServiceList() {
  const services = useQuery<ServiceSummary[]>('/v1/internal/ui/services', {
    params: withInstanceHealth,
    blocking: true,
    poll: minRefreshInterval,
  });
  const [kind, setKind] = useQueryParam('kind');
  const all = useMemo(() => healthRows(services.data), [services.data]);
  if (lacksSummaries(services)) return <BasicServiceList />;
  const rows = all.filter((row) => kind.split(',').some((k) => hasKind(row, k)));
  const instances = rows.reduce((sum, row) => sum + row.InstanceCount, 0);
  return (
    <Page title="Services" subtitle={services.data && `${count(rows.length, 'service')}, ${count(instances, 'instance')}`}>
      <QueryState query={services}>
        {() => (
          <SearchTable
            label="Services"
            rows={rows}
            rowKey={(s) => serviceHref(s.Name, s.PeerName)}
            terms={(s) => [s.Name, s.PeerName, s.Tags, s.ExternalSources]}
            health={serviceStatuses}
            columns={[
              {
                title: 'Service',
                sortKey: (s) => s.Name,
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
              healthColumn(rows),
              { title: 'Tags', class: 'wide-only', cell: (s) => <Tags tags={abbreviate(sortedTags(s.Tags))} /> },
              {
                title: 'Instances',
                class: 'end',
                sortKey: (s) => s.InstanceCount,
                cell: (s) => s.InstanceCount.toLocaleString(),
              },
            ]}
            empty={
              all.length ? (
                <Empty title="No services of this type" />
              ) : (
                <Empty title="No services">
                  Register one with <code>lictor services register</code>, or log in with a token that can read services and
                  nodes.
                </Empty>
              )
            }
          >
            {all.length > 0 && <Select compact label="Type" value={kind} onChange={setKind} options={kinds} />}
          </SearchTable>
        )}
      </QueryState>
    </Page>
  );
}

function abbreviate(tags: string[]) {
  return tags.length > 6 ? [...tags.slice(0, 5), `+${tags.length - 5} more`] : tags;
}
