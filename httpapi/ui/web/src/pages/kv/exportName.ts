import { commonFolder, parentOf } from './paths';
import type { Write } from './plan';

const fileStem = (folder: string) => `${folder.replaceAll('/', '-')}kv`;

export const exportFileName = (folder: string) => `${fileStem(folder)}.json`;

/** Guesses which folder a file was exported from. Only the file's name can tell that it is above the keys' common folder. */
export function exportedFolder(fileName: string, writes: Write[]) {
  const common = commonFolder(writes.map(({ key }) => key));
  const stem = fileName.replace(/( ?\(\d+\))?\.json$/, ''); // browsers number repeated downloads
  for (let folder = common; ; folder = parentOf(folder)) {
    if (fileStem(folder) === stem) return folder;
    if (!folder) return common;
  }
}
