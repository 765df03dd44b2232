import { useMemo } from 'preact/hooks';
import { useQuery, type Query } from '../../api/useQuery';
import { matches } from '../../components/Form';
import { parseOrder, sortKeys, treeRows, type KeyDetails, type TreeRow } from './tree';
import { kvPath } from './store';

const parseNames = (text: string): KeyDetails[] => (JSON.parse(text) as string[] | null)?.map((Key) => ({ Key })) ?? [];

// A prefix watch would download every value, which the tree does not need.
function useKeys(prefix: string | null, namesOnly: boolean, separator?: string) {
  return useQuery<KeyDetails[]>(prefix === null ? null : kvPath(prefix, namesOnly ? '/v1/kv/' : '/v1/kv-list/'), {
    params: { keys: namesOnly, separator },
    blocking: true,
    optional: namesOnly,
    parse: namesOnly ? parseNames : undefined,
  });
}

interface View {
  /** Lists the keys of all subfolders whose names match. */
  filter: string;
  expanded: string[];
  sort: string;
  /** Use only the API that Consul servers have. */
  namesOnly: boolean;
}

/** Follows one level of a folder. Deeper keys, which may be many, load only for a filter or an expanded subfolder. */
export function useTree(folder: string, { filter, expanded, sort, namesOnly }: View): Query<TreeRow[]> {
  const subtree = (!filter && expanded.find((outer) => expanded.every((path) => path.startsWith(outer)))) || folder;
  const level = useKeys(folder, namesOnly, '/');
  const deep = useKeys(filter || expanded.length ? subtree : null, namesOnly);
  const data = useMemo(() => {
    const order = parseOrder(sort);
    if (level.data === undefined) return undefined;
    if (deep.data === undefined) return filter ? undefined : treeRows(folder, level.data, [], order);
    const keys = level.data.filter(({ Key }) => !Key.startsWith(subtree)).concat(deep.data);
    if (!filter) return treeRows(folder, keys, expanded, order);
    const rows = keys.map((key) => ({ ...key, label: key.Key.slice(folder.length), depth: 0 }));
    return sortKeys(
      rows.filter(({ label }) => matches(filter, label)),
      order,
    );
  }, [level.data, deep.data, folder, subtree, filter, expanded, sort]);
  return { data, error: level.error ?? deep.error, filtered: level.filtered, updated: (level.error ? level : deep).updated };
}
