export interface TreeRow {
  path: string;
  label: string;
  depth: number;
  isFolder?: boolean;
}

/** Lists a folder, subfolders first, with the contents of expanded subfolders. */
export function treeRows(folder: string, keys: string[], expanded: string[], depth = 0): TreeRow[] {
  const row = (path: string): TreeRow => ({ path, label: path.slice(folder.length), depth });
  const subfolders = new Set<string>();
  const leaves: TreeRow[] = [];
  for (const key of keys) {
    if (!key.startsWith(folder)) continue;
    const subfolder = key.slice(0, key.indexOf('/', folder.length) + 1);
    if (subfolder) subfolders.add(subfolder);
    else leaves.push(row(key));
  }
  return [...subfolders]
    .sort()
    .flatMap((path) => [
      { ...row(path), isFolder: true },
      ...(expanded.includes(path) ? treeRows(path, keys, expanded, depth + 1) : []),
    ])
    .concat(leaves);
}
