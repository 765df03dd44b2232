// The file format of `lictor kv export` and `consul kv export`.
import { normalizeBase64 } from './encoding';
import { maxFlags, parseWithFlags, stringifyWithFlags, validFlags } from './flags';
import type { Write } from './plan';
import type { Entry } from './store';

export function formatExport(entries: Entry[]) {
  const rows = entries.map(({ Key, Flags, Value, TTL }) => ({ key: Key, flags: Flags, value: Value, ttl: TTL || undefined }));
  return `${stringifyWithFlags(rows, '\t')}\n`;
}

function parseRow(row: unknown, index: number): Write {
  // Field names ignore case, as in the CLI, so the output of /v1/kv/?recurse also works.
  const fields = new Map<string, unknown>(Object.entries(row ?? {}).map(([name, value]) => [name.toLowerCase(), value]));
  const key = fields.get('key');
  if (typeof key !== 'string' || !key) throw new Error(`Entry ${index + 1} has no "key".`);
  const invalid = (problem: string) => new Error(`Entry ${index + 1} (${key}): ${problem}.`);
  if (/\p{Surrogate}/u.test(key)) throw invalid('"key" has half of a surrogate pair');
  for (const tenancy of ['partition', 'namespace'])
    if ((fields.get(tenancy) || 'default') !== 'default') throw invalid(`only the default ${tenancy} exists`);
  if (!fields.has('value') && !key.endsWith('/')) throw invalid('"value" is missing; use "" for an empty value');
  const [value, Flags, TTL] = [fields.get('value') ?? '', fields.get('flags') ?? '0', fields.get('ttl') ?? ''];
  // Requiring the padding keeps most plain words from being misread as base64.
  const padded = typeof value === 'string' && !value.includes(' ') && value.replace(/[\r\n]/g, '').length % 4 === 0;
  const Value = padded ? normalizeBase64(value) : undefined;
  if (Value === undefined) throw invalid('"value" must be base64');
  if (typeof Flags !== 'string' || !validFlags(Flags)) throw invalid(`"flags" must be a whole number from 0 to ${maxFlags}`);
  if (typeof TTL !== 'string') throw invalid('"ttl" must be a duration such as "30s"');
  return { key, content: { Value, Flags, TTL } };
}

export function parseExport(text: string) {
  if (!text.trim()) throw new Error('The file is empty.');
  try {
    JSON.parse(text); // reports positions in the text as the user has it
  } catch (error) {
    throw new Error(`The file is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
  const writes = [parseWithFlags<unknown>(text)].flat().map(parseRow); // PowerShell unwraps an array of one
  const seen = new Set<string>();
  for (const { key } of writes) {
    if (seen.has(key)) throw new Error(`The file has more than one entry for ${key}.`);
    seen.add(key);
  }
  return writes;
}
