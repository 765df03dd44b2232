import { commonFolder } from '../paths';
import type { Revision } from './api';
import type { Target } from './rollbackPlan';

/** Returns a change note that all requests of one move share, and no other request has. */
export const newMoveNote = () => `Move ${crypto.getRandomValues(new Uint32Array(1))[0]!.toString(16).padStart(8, '0')}`;

const isMove = ({ Note = '' }: Revision) => /^Move [0-9a-f]{8}$/.test(Note);

/** A deletion by the same token within this many milliseconds may be another step of the same task. */
const nearbyTime = 60_000;

/** The deleted keys that one Undo restores. */
export interface Undo {
  target: Target;
  moved: boolean;
  /** The number of other deleted keys that may belong to the same task, such as a large promotion. */
  nearby: number;
}

/** Selects the keys that one request or one move deleted. */
export function undoOf(chosen: Revision, deletions: Revision[]): Undo {
  const moved = isMove(chosen);
  const sameAuthor = deletions.filter(({ AccessorID }) => AccessorID === chosen.AccessorID);
  const isSelected = ({ Index, Note }: Revision) => Index === chosen.Index || (moved && Note === chosen.Note);
  const isNearby = ({ Op, Time = '' }: Revision) =>
    Op === 'delete' && chosen.Op === 'delete' && Math.abs(Date.parse(Time) - Date.parse(chosen.Time ?? '')) < nearbyTime;
  const selected = sameAuthor.filter(isSelected);
  const keys = selected.map(({ Key }) => Key);
  // A move stops at a key that has changed since its preview, so the state before its first request is right for all keys.
  const first = selected.reduce((lowest, { Index }) => Math.min(lowest, Index), chosen.Index);
  return {
    target: { folder: commonFolder(keys), to: String(first - 1), includeLive: false, deletedKeys: new Set(keys) },
    moved,
    nearby: sameAuthor.filter((deletion) => !isSelected(deletion) && isNearby(deletion)).length,
  };
}
