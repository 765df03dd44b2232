import { apiPath, withParams } from '../../api/client';
import { href } from '../../app/router';

export const limits = {
  MaxKeys: { title: 'Keys', usage: 'Keys' },
  MaxBytes: { title: 'Size', usage: 'Bytes' },
  MaxInstances: { title: 'Instances', usage: 'Instances' },
  MaxWriteRate: { title: 'Writes per second', usage: 'WriteRate' },
  MaxReadRate: { title: 'Reads per second', usage: 'ReadRate' },
  MaxBlockingQueries: { title: 'Blocking queries', usage: 'BlockingQueries' },
} as const;

export type Limit = keyof typeof limits;

/** A quota has limits of exactly one kind. `field` names what they apply to, and `all` is its meaning when empty. */
export const kinds = {
  kv: { title: 'KV prefix', label: 'Key prefix', field: 'KeyPrefix', all: 'All keys', limits: ['MaxKeys', 'MaxBytes'] },
  service: {
    title: 'Services',
    label: 'Service name prefix',
    field: 'ServicePrefix',
    all: 'All services',
    limits: ['MaxInstances'],
  },
  token: {
    title: 'Token',
    label: 'Accessor ID',
    field: 'AccessorID',
    all: 'Default for each token',
    limits: ['MaxWriteRate', 'MaxReadRate', 'MaxBlockingQueries'],
  },
} as const;

export type Kind = keyof typeof kinds;

/** A limit of 0 means no limit. */
export interface Quota extends Partial<Record<Limit, number> & Record<(typeof kinds)[Kind]['field'], string>> {
  Name: string;
  Description?: string;
  Mode: 'enforce' | 'report';
  Usage?: Partial<Record<(typeof limits)[Limit]['usage'], number>>;
  /** The highest ratio of usage to limit. */
  Utilization?: number;
  /** Recent requests that were refused, or in report mode would have been. */
  Exceeded?: number;
}

export const kindOf = (quota: Quota) =>
  (Object.keys(kinds) as Kind[]).find((kind) => kinds[kind].limits.some((limit) => quota[limit])) ?? 'kv';

/** Returns the prefix or accessor ID that a quota applies to, or '' for all. */
export function subjectOf(quota: Quota) {
  const { field } = kinds[kindOf(quota)];
  return field === 'AccessorID' && quota[field] === '*' ? '' : (quota[field] ?? '');
}

export const quotaPath = (name: string) => apiPath`/v1/operator/quota/${name}`;

/** Opens the form for a new quota. */
export const newQuotaHref = (kind: Kind, subject: string) => withParams(href('quotas'), { new: kind, for: subject });

/** Opens the form for an existing quota. */
export const editQuotaHref = ({ Name }: Quota) => withParams(href('quotas'), { edit: Name });

/** Returns the quotas that have exactly this prefix or accessor ID. Only key prefixes are case-sensitive. */
export function quotasFor(quotas: Quota[], kind: Kind, subject: string) {
  const fold = (text: string) => (kind === 'kv' ? text : text.toLowerCase());
  return quotas.filter((quota) => kindOf(quota) === kind && fold(subjectOf(quota)) === fold(subject));
}

const byteUnits = ['B', 'KiB', 'MiB', 'GiB'];

/** Formats a limit for editing, without rounding. */
export function formatLimit(limit: Limit, value = 0) {
  if (!value || limit !== 'MaxBytes') return String(value || '');
  const power = byteUnits.findLastIndex((_, i) => value % 1024 ** i === 0);
  return `${value / 1024 ** power} ${byteUnits[power]}`;
}

export function parseLimit(limit: Limit, input: string) {
  if (!input.trim()) return 0;
  const [, number, unit] = /^\s*(\d+(?:\.\d+)?)\s*([a-z]*)\s*$/i.exec(input) ?? [];
  if (limit !== 'MaxBytes') {
    if (!number || unit) throw new Error(`${limits[limit].title} must be a number, or empty for no limit.`);
    if (!limit.endsWith('Rate') && !Number.isSafeInteger(Number(number)))
      throw new Error(`${limits[limit].title} must be a whole number.`);
    return Number(number);
  }
  const power = byteUnits.findIndex((name) => name.toLowerCase() === (unit || 'B').toLowerCase());
  if (!number || power < 0) throw new Error('Size must be a number with an optional unit: B, KiB, MiB or GiB.');
  return Math.ceil(Number(number) * 1024 ** power);
}
