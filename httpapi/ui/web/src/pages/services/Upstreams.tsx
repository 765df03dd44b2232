import { hrefIn, route } from '../../app/router';
import { hostPort, serviceHref } from '../../catalog/names';
import { PagedTable } from '../../catalog/PagedTable';
import { SearchTable } from '../../catalog/SearchTable';
import type { Entry, Upstream } from '../../catalog/types';
import { Empty } from '../../components/States';
import type { ListProps } from './useService';

const datacenter = (u: Upstream) => (u.DestinationPeer ? `Peer ${u.DestinationPeer}` : u.Datacenter || route.value.dc);
const listener = (u: Upstream) =>
  u.LocalBindSocketPath || (u.LocalBindPort ? hostPort(u.LocalBindAddress || '127.0.0.1', u.LocalBindPort) : '');
const isQuery = (u: Upstream) => u.DestinationType === 'prepared_query';
const key = (u: Upstream) => JSON.stringify([isQuery(u), u.DestinationName, datacenter(u), listener(u)]);

function destination(u: Upstream) {
  if (u.DestinationPeer) return serviceHref(u.DestinationName, u.DestinationPeer);
  return isQuery(u) ? hrefIn(datacenter(u), 'queries') : hrefIn(datacenter(u), 'services', u.DestinationName);
}

const table = {
  label: 'Upstreams',
  rowKey: key,
  columns: [
    { title: 'Upstream', cell: (u: Upstream) => <a href={destination(u)}>{u.DestinationName}</a> },
    { title: 'Type', class: 'wide-only', cell: (u: Upstream) => (isQuery(u) ? 'Prepared query' : 'Service') },
    { title: 'Datacenter', cell: datacenter },
    { title: 'Local listener', cell: (u: Upstream) => <code>{listener(u)}</code> },
  ],
};

const none = () => <Empty title="No explicit upstreams">Add them to the proxy’s registration.</Empty>;

/** The distinct upstreams that the proxies of one instance are registered with. */
export function Upstreams({ proxies }: { proxies: Entry[] }) {
  const upstreams = new Map(proxies.flatMap((proxy) => proxy.Service.Proxy?.Upstreams ?? []).map((u) => [key(u), u]));
  return (
    <SearchTable
      {...table}
      rows={[...upstreams.values()]}
      terms={(u) => [u.DestinationName, datacenter(u), listener(u)]}
      empty={none()}
    />
  );
}

/** Upstreams for all proxies of a service. */
export function ServiceUpstreams({ details, paging }: ListProps) {
  return <PagedTable {...table} counts={details} paging={paging} rows={details.Upstreams ?? []} empty={none()} />;
}
