import { request } from '../../api/client';
import { Managed } from '../../apply/Managed';
import { confirmAction } from '../../components/Dialog';
import { count } from '../../components/format';
import { toast } from '../../components/Toast';
import { NoteField } from './history/NoteField';
import { deleteEntry, kvPath, mangledNameError, mayBeMangled, noteParam, readList, type Entry } from './store';

/** Returns the change note, or undefined if the user cancels. */
async function confirmDeletion(name: string, warning: string, recursive: boolean) {
  let note = '';
  const detail = (
    <div class="stack">
      <p>{warning}</p>
      <Managed subject={recursive ? { folder: name } : { key: name }} />
      <NoteField name={name} recursive={recursive} onChange={(text) => (note = text)} />
    </div>
  );
  return (await confirmAction({ title: `Delete ${name}?`, detail, action: 'Delete' })) ? note : undefined;
}

/** Asks, then deletes a key. It reports whether the user confirmed. */
export async function confirmDeleteKey(entry: Entry) {
  const warning = `This deletes the key and its value.${entry.Session ? ' The session that holds its lock will lose it.' : ''}`;
  const note = await confirmDeletion(entry.Key, warning, false);
  if (note === undefined) return false;
  await deleteEntry(entry, note);
  toast(`Deleted ${entry.Key}`);
  return true;
}

/** Asks, then deletes a folder recursively. It reports whether the user confirmed. */
export async function confirmDeleteFolder(folder: string) {
  const { rows } = await readList<string>(folder, { keys: true });
  if (!rows.length && mayBeMangled(folder)) throw mangledNameError(folder);
  const warning = `This deletes everything in the folder and its subfolders, currently ${count(rows.length, 'key')}.`;
  const note = await confirmDeletion(folder, warning, true);
  if (note === undefined) return false;
  await request(kvPath(folder), { method: 'DELETE', params: { recurse: true, ...noteParam(note) } });
  toast(`Deleted ${folder}`);
  return true;
}
