import { sameName } from './names';
import type { Check, Entry, Instance, NodeServices } from './types';

export interface MeshEntry extends Entry {
  sidecars: Entry[];
}

const serves = ({ ID, Proxy }: Instance, instance: Instance) =>
  ID !== instance.ID && sameName(Proxy?.DestinationServiceID || instance.ID, instance.ID);

/** Lists the instances of a node. The checks of each include those of the node and of its sidecars, as in the lists. */
export function entriesOf({ Node, Services }: NodeServices, checks: Check[]): MeshEntry[] {
  const byInstance = Map.groupBy(checks, (check) => check.ServiceID.toLowerCase());
  const checksOf = (id: string) => byInstance.get(id.toLowerCase()) ?? [];
  const instances = Object.values(Services ?? {});
  const proxies = Map.groupBy(
    instances.filter(({ Kind }) => Kind === 'connect-proxy'),
    ({ Proxy }) => Proxy?.DestinationServiceName?.toLowerCase(),
  );
  return instances.map((Service) => {
    const sidecars = (proxies.get(Service.Service.toLowerCase()) ?? [])
      .filter((proxy) => serves(proxy, Service))
      .map((proxy) => ({ Node, Service: proxy, Checks: checksOf(proxy.ID) }));
    const Checks = [...checksOf(''), ...checksOf(Service.ID), ...sidecars.flatMap((sidecar) => sidecar.Checks)];
    return { Node, Service, Checks, sidecars };
  });
}
