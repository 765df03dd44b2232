import { apiPath } from '../../../api/client';
import { useQuery } from '../../../api/useQuery';
import type { ServiceSummary } from '../../../catalog/types';
import { findDeciding, intentionsPath, type Intention } from '../../intentions/intentions';
import type { Details } from '../useService';
import { edgeKey, type Edge } from './edges';

const poll = 5000;

/** The largest page of a service's upstreams. */
const maxUpstreams = 500;

const distinct = (edges: Edge[]) => [...new Map(edges.map((edge) => [edgeKey(edge), edge])).values()];

/** Returns the callers that intentions name with a peer. The intentions must be in order of precedence. */
function callers(intentions: Intention[]): Edge[] {
  const byPeer = Map.groupBy(intentions, (i) => i.SourcePeer);
  return [...byPeer].flatMap(([Peer, ofPeer]) =>
    (Peer ? ofPeer : []).map(({ SourceName: Name }) => {
      const deciding = ofPeer.find((i) => i.SourceName === Name || i.SourceName === '*')!;
      const Intention = { Allowed: deciding.Action === 'allow', HasPermissions: Boolean(deciding.Permissions?.length) };
      return { Name, Peer, Source: 'peer-intention', Intention, deciding };
    }),
  );
}

/** Reads the edges to and from peers, which the topology endpoint omits. `gaps` explains why some may be missing. */
export function usePeerEdges(service: string, enabled: boolean) {
  const details = useQuery<Details>(enabled ? apiPath`/v1/internal/ui/service/${service}` : null, {
    params: { list: 'upstreams', limit: maxUpstreams },
    poll,
  });
  const intentions = useQuery<Record<string, Intention[] | null>>(`${intentionsPath}/match`, {
    params: { by: 'destination', name: service },
    poll,
  });
  const inbound = intentions.data && (Object.values(intentions.data)[0] ?? []);
  const inPeers = details.data?.Upstreams?.filter((u) => u.DestinationPeer) ?? [];
  const peers = [...new Set(inPeers.map((u) => u.DestinationPeer))];
  const imported = useQuery<ServiceSummary[] | null>(inPeers.length ? '/v1/internal/ui/services' : null, {
    // Naming the peer spares the server a scan of the local catalog.
    params: peers.length === 1 ? { peer: peers[0] } : { filter: 'Service.PeerName != ""' },
    poll: 2 * poll,
  });
  const summaries = new Map(imported.data?.map((s) => [edgeKey({ Name: s.Name, Peer: s.PeerName }), s]));
  const upstreams = inPeers.map(({ DestinationName: Name, DestinationPeer: Peer }) => {
    const summary = summaries.get(edgeKey({ Name, Peer }));
    return { Name, Peer, Source: 'peer-upstream', summary, notImported: !summary && imported.data !== undefined };
  });
  const gaps = [
    details.error && `Upstreams in peers may be missing: ${details.error.message}`,
    (details.data?.Total ?? 0) > maxUpstreams &&
      `Only the first ${maxUpstreams} upstreams were searched for peers. The Upstreams tab lists all.`,
    enabled &&
      intentions.error &&
      `Callers in peers may be missing: ${intentions.error.status === 403 ? 'your token lacks intention:read.' : intentions.error.message}`,
  ];
  return {
    upstreams: distinct(upstreams),
    downstreams: distinct(callers(enabled ? (inbound ?? []) : [])),
    /** The intention * → *: null if there is none, and undefined if that is unknown. */
    catchAll: inbound && (findDeciding(inbound, '*', '*') ?? null),
    gaps: gaps.filter((gap) => typeof gap === 'string'),
    loading: enabled && [details, intentions].some((query) => query.data === undefined && !query.error),
  };
}
