import { href } from '../../app/router';
import { formatBytes } from '../../components/format';
import { folderHref, keyHref } from '../kv/paths';
import type { Kind } from '../quotas/quotas';

export interface Row {
  Name: string;
  Description?: string;
  Requests: number;
  Writes: number;
  Bytes: number;
  Blocking: number;
}

/** The work of one caller that waits on one server. */
export interface Backlog {
  Server: string;
  Token: string;
  Description: string;
  Source: string;
  Kind: string;
  Requests: number;
  LongestWaitMs: number;
}

type Dimension = 'Tokens' | 'Sources' | 'Agents' | 'Operations' | 'KeyPrefixes' | 'Services';

/** The response of /v1/operator/top. */
export interface Report extends Record<Dimension, Row[]> {
  WindowSeconds: number;
  /** A server with an Error is missing from the sums. */
  Servers: { Name: string; Error?: string }[];
  Total: Row;
  Queued: Backlog[] | null;
  TotalQueued: number;
}

const formatCount = (n: number) => n.toLocaleString();

/** `sort` is the API's parameter. */
export const measures = [
  { sort: 'requests', field: 'Requests', title: 'Requests', format: formatCount },
  { sort: 'writes', field: 'Writes', title: 'Writes', format: formatCount },
  { sort: 'bytes', field: 'Bytes', title: 'Bytes', format: formatBytes },
  { sort: 'blocking', field: 'Blocking', title: 'Blocking', format: formatCount },
] as const;

export type Measure = (typeof measures)[number];

export interface Ranking {
  field: Dimension;
  title: string;
  column: string;
  link?: (name: string) => string;
  quota?: Kind;
}

export const rankings: Ranking[] = [
  { field: 'Tokens', title: 'Tokens', column: 'Token', link: (id) => href('acls', 'tokens', id), quota: 'token' },
  { field: 'Sources', title: 'Sources', column: 'Address' },
  { field: 'Agents', title: 'Agents', column: 'Agent' },
  { field: 'Operations', title: 'Operations', column: 'Operation' },
  {
    field: 'KeyPrefixes',
    title: 'KV prefixes',
    column: 'Prefix',
    link: (name) => (name.endsWith('/') ? folderHref(name) : keyHref(name)),
    quota: 'kv',
  },
  { field: 'Services', title: 'Services', column: 'Service', link: (name) => href('services', name), quota: 'service' },
];

/** Reports whether a row stands for no single object, as "(hidden)" does. */
export const isPlaceholder = ({ Name }: Pick<Row, 'Name'>) => /^(\(.*\))?$/.test(Name);
