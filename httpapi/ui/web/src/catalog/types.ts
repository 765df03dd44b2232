export type Meta = Record<string, string> | null;

export interface Locality {
  Region?: string;
  Zone?: string;
}

export interface Node {
  ID: string;
  Node: string;
  /** Empty for the node that holds the cluster registrations. */
  Address: string;
  TaggedAddresses: Meta;
  Meta: Meta;
  Locality?: Locality | null;
  CreateIndex: number;
}

export interface Check {
  Node: string;
  CheckID: string;
  Name: string;
  Status: string;
  Type: string;
  Notes: string;
  Output: string;
  Interval?: string;
  ServiceID: string;
  ServiceName: string;
  ModifyIndex: number;
}

export interface Upstream {
  DestinationType?: string;
  DestinationName: string;
  DestinationPeer?: string;
  Datacenter?: string;
  LocalBindAddress?: string;
  LocalBindPort?: number;
  LocalBindSocketPath?: string;
}

export interface Instance {
  Kind?: string;
  ID: string;
  Service: string;
  Tags: string[] | null;
  Meta: Meta;
  Address: string;
  Port?: number;
  Ports?: { Name: string; Port: number; Default: boolean }[];
  SocketPath?: string;
  TaggedAddresses?: Record<string, { Address: string; Port: number }> | null;
  Weights?: { Passing: number; Warning: number };
  Locality?: Locality | null;
  CreateIndex: number;
  Connect?: { Native?: boolean };
  Proxy?: {
    DestinationServiceName?: string;
    DestinationServiceID?: string;
    Mode?: string;
    Upstreams?: Upstream[] | null;
    Expose?: { Paths?: { Path: string; Protocol?: string; ListenerPort: number; LocalPathPort: number }[] | null };
  };
}

/** An instance with its node and the checks of both. */
export interface Entry {
  Node: Node;
  Service: Instance;
  Checks: Check[];
}

/** A node with its instances by ID. */
export interface NodeServices {
  Node: Node;
  Services: Record<string, Instance> | null;
}

/** A row of /v1/internal/ui/services. */
export interface ServiceSummary {
  Kind?: string;
  Name: string;
  /** Set if the service is imported. */
  PeerName?: string;
  Tags: string[] | null;
  Nodes: string[] | null;
  ExternalSources: string[] | null;
  InstanceCount: number;
  ChecksPassing: number;
  ChecksWarning: number;
  ChecksCritical: number;
  /** Sent for ?instance-health, except by Consul servers. */
  InstanceHealth?: Record<'Passing' | 'Warning' | 'Critical' | 'Maintenance' | 'Unchecked', number> & {
    /** The part of Maintenance in which only a sidecar is drained. */
    SidecarDrained?: number;
    MaintenanceReason?: string;
  };
  GatewayConfig: { Addresses?: string[] };
  ConnectNative: boolean;
  ConnectedWithProxy?: boolean;
  ConnectedWithGateway?: boolean;
}
