import { apiPath } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { useWatch } from '../../api/useWatch';
import { sameName } from '../../catalog/names';
import type { Entry } from '../../catalog/types';

export interface MeshEntry extends Entry {
  sidecars: Entry[];
}

/** Follows a service's instances, and the sidecar proxies and terminating gateways in front of them. */
export function useService(name: string) {
  const query = useWatch<{ service: Entry }>({ service: name });
  const mesh = useQuery<Entry[]>(apiPath`/v1/health/connect/${name}`, { blocking: true });
  const proxies = mesh.data?.filter((entry) => entry.Service.Kind) ?? [];
  const byNode = Map.groupBy(proxies, (proxy) => proxy.Node.Node);
  const instances = query.data?.service.map((entry) => withSidecars(entry, byNode.get(entry.Node.Node) ?? [])) ?? [];
  // The health of an instance includes that of its sidecars, so it is only as recent as both results.
  const { error, updated } = query.error || mesh.error?.status === 403 ? query : mesh;
  return { query: { ...query, error, updated }, instances, proxies };
}

/** Adds the checks of an instance's sidecars, as the service list does. */
function withSidecars(entry: Entry, proxiesOnNode: Entry[]): MeshEntry {
  const id = entry.Service.ID;
  const sidecars = proxiesOnNode.filter(
    ({ Service }) =>
      Service.Kind === 'connect-proxy' && Service.ID !== id && sameName(Service.Proxy?.DestinationServiceID || id, id),
  );
  const checks = sidecars.flatMap((sidecar) => sidecar.Checks.filter((check) => check.ServiceID));
  return { ...entry, sidecars, Checks: [...entry.Checks, ...checks] };
}
