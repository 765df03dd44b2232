import { href } from '../../app/router';
import { Badge, type Tone } from '../../components/Badge';

export interface Peering {
  ID: string;
  Name: string;
  State: string;
  Meta?: Record<string, string>;
  /** Set only in the cluster that established the peering and dials the other. */
  PeerID?: string;
  PeerServerAddresses?: string[];
  /** Dialed instead of PeerServerAddresses. */
  ManualServerAddresses?: string[];
  /** This cluster has turned mesh traffic on. */
  Mesh?: boolean;
  /** So has the peer. */
  PeerMesh?: boolean;
  Remote: { Datacenter: string };
  StreamStatus: {
    ImportedServices: string[] | null;
    ExportedServices: string[] | null;
    LastHeartbeat?: string | null;
    LastReceive?: string | null;
    LastSend?: string | null;
  };
}

export const breadcrumbs = () => [{ title: 'Peers', href: href('peers') }];

export const isDialer = (peering: Peering) => Boolean(peering.PeerID);

const states: Record<string, { title: string; tone: Tone; detail?: string }> = {
  PENDING: { title: 'Pending', tone: 'info', detail: 'Use the peering token in the other cluster to establish the peering.' },
  ESTABLISHING: { title: 'Establishing', tone: 'info', detail: 'Connecting to the peer’s servers.' },
  ACTIVE: { title: 'Active', tone: 'passing' },
  FAILING: {
    title: 'Failing',
    tone: 'critical',
    detail: 'The connection to the peer is down. Imported services keep their last known health.',
  },
  DELETING: { title: 'Deleting', tone: 'warning', detail: 'Imported services are being removed.' },
  TERMINATED: {
    title: 'Terminated',
    tone: 'warning',
    detail: 'The other cluster deleted this peering. Delete it here too, or renew it with a new token.',
  },
};

export function StateBadge({ state }: { state: string }) {
  return <Badge tone={states[state]?.tone}>{states[state]?.title ?? state}</Badge>;
}

export function MeshBadge({ peering }: { peering: Peering }) {
  if (!peering.Mesh) return <Badge>Off</Badge>;
  return peering.PeerMesh ? <Badge tone="passing">On</Badge> : <Badge tone="info">Waiting for the peer</Badge>;
}

export function StateNotice({ state = '' }: { state?: string }) {
  const { tone, detail } = states[state] ?? {};
  return detail ? (
    <div class={`notice ${tone}`} role="note">
      {detail}
    </div>
  ) : null;
}
