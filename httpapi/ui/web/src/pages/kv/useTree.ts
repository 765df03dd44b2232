import { useMemo } from 'preact/hooks';
import { useQuery, type Query } from '../../api/useQuery';
import { matches } from '../../components/Form';
import { kvPath } from './store';
import { treeRows, type TreeRow } from './tree';

// A prefix watch would download every value, and the tree needs only names.
function useKeys(prefix: string | null, separator?: string) {
  return useQuery<string[] | null>(prefix === null ? null : kvPath(prefix), {
    params: { keys: true, separator },
    blocking: true,
    optional: true,
  });
}

/** Follows one level of a folder. Deeper names, which may be many, load only for a search or an expanded subfolder. */
export function useTree(folder: string, search: string, expanded: string[]): Query<TreeRow[]> {
  const subtree = (!search && expanded.find((outer) => expanded.every((path) => path.startsWith(outer)))) || folder;
  const level = useKeys(folder, '/');
  const deep = useKeys(search || expanded.length ? subtree : null);
  const data = useMemo(() => {
    if (level.data === undefined) return undefined;
    if (deep.data === undefined) return search ? undefined : treeRows(folder, level.data ?? [], []);
    const keys = (level.data ?? []).filter((key) => !key.startsWith(subtree)).concat(deep.data ?? []);
    if (!search) return treeRows(folder, keys, expanded);
    return keys
      .map((path) => ({ path, label: path.slice(folder.length), depth: 0 }))
      .filter(({ label }) => matches(search, label));
  }, [level.data, deep.data, folder, subtree, search, expanded]);
  return { data, error: level.error ?? deep.error, filtered: level.filtered, updated: (level.error ? level : deep).updated };
}
