import { href } from '../app/router';
import type { Entry, Instance, Locality, Meta } from './types';

export const kindTitles: Record<string, string> = {
  'connect-proxy': 'Sidecar proxy',
  'ingress-gateway': 'Ingress gateway',
  'terminating-gateway': 'Terminating gateway',
  'mesh-gateway': 'Mesh gateway',
  'api-gateway': 'API gateway',
};

/** The catalog ignores case in names and IDs. */
export const sameName = (a: string, b: string) => a.toLowerCase() === b.toLowerCase();

export const hostPort = (host: string, port?: number) => (port ? `${host.includes(':') ? `[${host}]` : host}:${port}` : host);

export const instanceAddress = ({ Node, Service }: Entry) =>
  Service.SocketPath || hostPort(Service.Address || Node.Address, Service.Port);

export const formatLocality = (locality?: Locality | null) => [locality?.Region, locality?.Zone].filter(Boolean).join(' / ');

/** An instance without a locality has that of its node. */
export const instanceLocality = ({ Node, Service }: Entry) => formatLocality(Service.Locality) || formatLocality(Node.Locality);

export const formatWeights = ({ Weights }: Instance) => Weights && `${Weights.Passing} if passing, ${Weights.Warning} if warning`;

/** An imported service has its own page, because a local service can have the same name. */
export const serviceHref = (name: string, peer?: string) =>
  peer ? href('peers', peer, 'imported-services', name) : href('services', name);

export const instanceHref = ({ Node, Service }: Entry) => href('services', Service.Service, 'instances', Node.Node, Service.ID);

/** Metadata as key=value, for searching. */
export const metaTerms = (meta: Meta) => Object.entries(meta ?? {}).map((pair) => pair.join('='));
