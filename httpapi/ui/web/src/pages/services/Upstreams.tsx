import { hrefIn, route } from '../../app/router';
import { hostPort, serviceHref } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import type { Entry, Upstream } from '../../catalog/types';
import { Empty } from '../../components/States';

const datacenter = (u: Upstream) => (u.DestinationPeer ? `Peer ${u.DestinationPeer}` : u.Datacenter || route.value.dc);
const listener = (u: Upstream) =>
  u.LocalBindSocketPath || (u.LocalBindPort ? hostPort(u.LocalBindAddress || '127.0.0.1', u.LocalBindPort) : '');
const isQuery = (u: Upstream) => u.DestinationType === 'prepared_query';
const key = (u: Upstream) => JSON.stringify([isQuery(u), u.DestinationName, datacenter(u), listener(u)]);

function destination(u: Upstream) {
  if (u.DestinationPeer) return serviceHref(u.DestinationName, u.DestinationPeer);
  return isQuery(u) ? hrefIn(datacenter(u), 'queries') : hrefIn(datacenter(u), 'services', u.DestinationName);
}

/** The distinct upstreams that the proxies are registered with. */
export function Upstreams({ proxies }: { proxies: Entry[] }) {
  const upstreams = new Map(proxies.flatMap((proxy) => proxy.Service.Proxy?.Upstreams ?? []).map((u) => [key(u), u]));
  return (
    <SearchTable
      label="Upstreams"
      rows={[...upstreams.values()]}
      rowKey={key}
      terms={(u) => [u.DestinationName, datacenter(u), listener(u)]}
      columns={[
        { title: 'Upstream', cell: (u) => <a href={destination(u)}>{u.DestinationName}</a> },
        { title: 'Type', class: 'wide-only', cell: (u) => (isQuery(u) ? 'Prepared query' : 'Service') },
        { title: 'Datacenter', cell: datacenter },
        { title: 'Local listener', cell: (u) => <code>{listener(u)}</code> },
      ]}
      empty={<Empty title="No explicit upstreams">Add them to the proxy’s registration.</Empty>}
    />
  );
}
