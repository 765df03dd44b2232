import type { Header, PathMatch } from '../../intentions/intentions';

/** The service and subset that a route or split requests, before redirects. */
export interface Destination {
  Service?: string;
  ServiceSubset?: string;
}

export interface Route {
  Match?: {
    HTTP?: Partial<Record<PathMatch, string>> & {
      CaseInsensitive?: boolean;
      Methods?: string[];
      Header?: Header[];
      QueryParam?: Header[];
    };
  };
  Destination?: Destination & { PrefixRewrite?: string; RequestTimeout?: string; NumRetries?: number };
}

export interface Resolver {
  /** The service has no service-resolver entry. */
  Default?: boolean;
  ConnectTimeout?: string;
  Target: string;
  Failover?: { Targets: string[] };
}

export interface ChainNode {
  Routes?: { Definition: Route; NextNode: string }[];
  Splits?: { Definition: Destination; Weight: number; NextNode: string }[];
  Resolver?: Resolver;
  LoadBalancer?: { Policy?: string };
}

export interface Target {
  Service: string;
  ServiceSubset?: string;
  Datacenter?: string;
  Peer?: string;
  Subset: { Filter?: string; OnlyPassing?: boolean };
  MeshGateway: { Mode?: string };
}

/** A compiled discovery chain. */
export interface Chain {
  Datacenter: string;
  Protocol: string;
  /** No router, splitter or resolver entry applies. */
  Default?: boolean;
  StartNode: string;
  Nodes: Record<string, ChainNode>;
  Targets: Record<string, Target>;
}

/** A compiled chain omits redirects, so they show only as a target that differs from the request. */
export const isRedirected = (chain: Chain, requested: Destination, target: Target) =>
  target.Datacenter !== chain.Datacenter ||
  Boolean(target.Peer) ||
  Boolean(requested.Service && requested.Service !== target.Service) ||
  Boolean(requested.ServiceSubset && requested.ServiceSubset !== target.ServiceSubset);

const operators = [
  ['Exact', 'is', 'is not'],
  ['Prefix', 'starts with', 'does not start with'],
  ['Suffix', 'ends with', 'does not end with'],
  ['Regex', 'matches', 'does not match'],
] as const;

function describeMatch(match: Header) {
  for (const [field, operator, negated] of operators) {
    if (match[field]) return `${match.Name} ${match.Invert ? negated : operator} ${match[field]}`;
  }
  return `${match.Name} is ${match.Invert ? 'absent' : 'present'}`;
}

/** Describes the conditions of a route, all of which must hold. */
export function conditions({ Match }: Route) {
  const http = Match?.HTTP ?? {};
  const path = {
    Name: http.CaseInsensitive ? 'Path (any case)' : 'Path',
    Exact: http.PathExact,
    Prefix: http.PathPrefix,
    Regex: http.PathRegex,
  };
  const all = [
    ...(path.Exact || path.Prefix || path.Regex ? [describeMatch(path)] : []),
    ...(http.Methods?.length ? [`Method is ${http.Methods.join(' or ')}`] : []),
    ...(http.Header ?? []).map((header) => `Header ${describeMatch(header)}`),
    ...(http.QueryParam ?? []).map((param) => `Query parameter ${describeMatch(param)}`),
  ];
  return all.length ? all : ['All requests'];
}
