// The inventories of `lictor apply -prune`. docs/internals/formats.md describes them.
import { useQuery } from '../api/useQuery';
import { route } from '../app/router';
import { settings } from '../app/settings';
import { useAllowed, type Permission } from '../auth/permissions';
import { decodeText } from '../pages/kv/encoding';

const prefix = 'lictor/apply/';

type List = 'Keys' | 'Policies' | 'Config';

export interface Inventory extends Partial<Record<List, string[]>> {
  /** The name given to -prune. */
  name: string;
  key: string;
}

/** What a page shows or a dialog changes. An entry is KIND/NAME. */
export type Subject = { key: string } | { keys: string[] } | { folder: string } | { policy: string } | { entry: string };

/** An inventory, with the number of the subject's objects that it lists. */
export interface Manager extends Inventory {
  dc: string;
  listed: number;
  /** The subject includes the inventory's own key. */
  isSubject: boolean;
}

/** Ignores what `lictor apply` would refuse, because that manages nothing. */
function decode({ Key, Value }: { Key: string; Value: string | null }): Inventory[] {
  const name = Key.slice(prefix.length);
  try {
    const { Version, Keys, Policies, Config } = JSON.parse(decodeText(Value ?? '') ?? '') as Inventory & { Version: unknown };
    const isValid = [Keys, Policies, Config].every((list) => (list ?? []).every((item) => typeof item === 'string'));
    return Version === 1 && isValid && /^[\w-]+$/.test(name) ? [{ name, key: Key, Keys, Policies, Config }] : [];
  } catch {
    return [];
  }
}

const parse = (text: string) => (JSON.parse(text) as Parameters<typeof decode>[0][] | null)?.flatMap(decode) ?? [];

const needs: Permission[] = [
  ['key', 'read', prefix],
  ['key', 'list', prefix],
];

function useInventories(dc: string | undefined) {
  const options = { params: { recurse: true, dc }, optional: true, stopIfDenied: true, parse };
  const { data } = useQuery(dc ? `/v1/kv/${prefix}` : null, options);
  return dc && data ? data.map((inventory) => ({ ...inventory, dc })) : [];
}

function selectionOf(subject: Subject): { list: List; includes: (name: string) => boolean } {
  if ('folder' in subject) return { list: 'Keys', includes: (name) => name.startsWith(subject.folder) };
  if ('policy' in subject) return { list: 'Policies', includes: (name) => name === subject.policy.toLowerCase() };
  if ('entry' in subject) return { list: 'Config', includes: (name) => name === subject.entry.toLowerCase() };
  const keys = new Set('key' in subject ? [subject.key] : subject.keys);
  return { list: 'Keys', includes: (name) => keys.has(name) };
}

/** Returns the inventories that list or are part of a subject. It returns none if the token may not read them. */
export function useManagers(subject?: Subject): Manager[] {
  const { dc } = route.value;
  // A read that ACLs deny or empty would appear in the audit log, or among the agent's problems.
  const isReadable = useAllowed(subject ? needs : []);
  const selection = subject && isReadable ? selectionOf(subject) : undefined;
  const local = useInventories(selection && dc);
  // Policies and config entries are replicated from the primary datacenter, but its inventories are not.
  const isReplicated = selection && selection.list !== 'Keys' && dc !== settings.PrimaryDatacenter;
  const primary = useInventories(isReplicated ? settings.PrimaryDatacenter : undefined);
  if (!selection) return [];
  return [...local, ...primary]
    .map((inventory) => ({
      ...inventory,
      listed: inventory[selection.list]?.filter(selection.includes).length ?? 0,
      isSubject: selection.list === 'Keys' && selection.includes(inventory.key),
    }))
    .filter(({ listed, isSubject }) => listed > 0 || isSubject);
}
