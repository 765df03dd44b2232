import type { Location } from '../paths';
import type { PlannedWrite } from '../plan';
import { contentOf, readTree, sameContent, type Entry } from '../store';

export interface Difference {
  /** The key's name below both folders. */
  name: string;
  source: Entry | null;
  target: Entry | null;
  /** Why it cannot be promoted. */
  blocked?: string;
}

export interface Comparison {
  differences: Difference[];
  identical: number;
  sourceKeys: number;
  /** ACLs may have hidden keys on either side. */
  filtered: boolean;
}

export const kindOf = ({ source, target }: Difference) => (!target ? 'create' : !source ? 'delete' : 'update');

async function readSide({ dc, folder }: Location) {
  const { entries, filtered } = await readTree(folder, { dc });
  return {
    keys: new Map(entries.map((entry) => [entry.Key.slice(folder.length), entry])),
    filtered,
  };
}

function blockedBy({ name, source, target }: Difference, targetFolder: string, filtered: boolean) {
  if (target?.Session) return 'Locked in the target';
  if (!source && filtered) return 'May be hidden in the source';
  // JSON replaces invalid bytes, so a write would go to another key.
  if (name.includes('\uFFFD')) return 'The name is not UTF-8';
  if (!name && !targetFolder) return 'A key needs a name';
}

/** Compares the values, flags and TTLs of the keys in two folders. */
export async function compareFolders(source: Location, target: Location): Promise<Comparison> {
  if (source.dc === target.dc && (source.folder.startsWith(target.folder) || target.folder.startsWith(source.folder)))
    throw new Error('The two folders overlap. Choose another folder or datacenter.');
  const [from, to] = await Promise.all([readSide(source), readSide(target)]);
  const filtered = from.filtered || to.filtered;
  const names = [...new Set([...from.keys.keys(), ...to.keys.keys()])].sort();
  const differences = names
    .map((name) => ({ name, source: from.keys.get(name) ?? null, target: to.keys.get(name) ?? null }))
    .filter((pair) => !sameContent(pair.source, pair.target))
    .map((pair) => ({ ...pair, blocked: blockedBy(pair, target.folder, filtered) }));
  return { differences, identical: names.length - differences.length, sourceKeys: from.keys.size, filtered };
}

/** The check-and-set write that removes a difference. It carries no session. */
export const promotion = ({ name, source, target }: Difference, targetFolder: string): PlannedWrite => ({
  key: targetFolder + name,
  content: contentOf(source),
  current: target,
  remove: !source,
});
