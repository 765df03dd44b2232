import { request } from '../../api/client';
import { confirmAction } from '../../components/Dialog';
import { count } from '../../components/format';
import { toast } from '../../components/Toast';
import { deleteEntry, kvPath, readList, type Entry } from './store';

/** Asks, then deletes a key. It reports whether the user confirmed. */
export async function confirmDeleteKey(entry: Entry) {
  const detail = `This deletes the key and its value.${entry.Session ? ' The session that holds its lock will lose it.' : ''}`;
  if (!(await confirmAction({ title: `Delete ${entry.Key}?`, detail, action: 'Delete' }))) return false;
  await deleteEntry(entry);
  toast(`Deleted ${entry.Key}`);
  return true;
}

/** Asks, then deletes a folder recursively. It reports whether the user confirmed. */
export async function confirmDeleteFolder(folder: string) {
  const { rows } = await readList<string>(folder, { keys: true });
  const detail = `This deletes everything in the folder and its subfolders, currently ${count(rows.length, 'key')}.`;
  if (!(await confirmAction({ title: `Delete ${folder}?`, detail, action: 'Delete' }))) return false;
  await request(kvPath(folder), { method: 'DELETE', params: { recurse: true } });
  toast(`Deleted ${folder}`);
  return true;
}
