export interface TreeRow {
  path: string;
  label: string;
  depth: number;
  /** The keys in a folder and its subfolders. A key's row has none. */
  keys?: string[];
}

/** Lists a folder, subfolders first, with the contents of expanded subfolders. */
export function treeRows(folder: string, keys: string[], expanded: string[], depth = 0): TreeRow[] {
  const subfolders = new Map<string, string[]>();
  const leaves: TreeRow[] = [];
  for (const key of keys) {
    const subfolder = key.slice(0, key.indexOf('/', folder.length) + 1);
    if (!subfolder) leaves.push({ path: key, label: key.slice(folder.length), depth });
    else if (subfolders.has(subfolder)) subfolders.get(subfolder)?.push(key);
    else subfolders.set(subfolder, [key]);
  }
  return [...subfolders]
    .flatMap(([path, contents]) => [
      { path, label: path.slice(folder.length), depth, keys: contents },
      ...(expanded.includes(path) ? treeRows(path, contents, expanded, depth + 1) : []),
    ])
    .concat(leaves);
}
