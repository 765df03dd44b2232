import { diffArrays } from 'diff';

export interface DiffLine {
  kind: 'added' | 'removed' | 'same' | 'skipped';
  /** Includes the line ending. */
  text: string;
  before?: number;
  after?: number;
}

const context = 3;
const timeout = 200;

const split = (text: string): string[] => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

/** Treats everything between the first and the last difference as replaced. */
function coarseDiff(a: string[], b: string[]) {
  const shorter = Math.min(a.length, b.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && a[head] === b[head]) head++;
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  return [
    { value: a.slice(0, head) },
    { value: a.slice(head, a.length - tail), removed: true },
    { value: b.slice(head, b.length - tail), added: true },
    { value: a.slice(a.length - tail) },
  ];
}

/** Returns the changed lines with their context. If finding the smallest diff takes too long, it returns a larger one. */
export function compare(oldText: string, newText: string) {
  const [a, b] = [split(oldText), split(newText)];
  const changes = diffArrays(a, b, { timeout }) ?? coarseDiff(a, b);
  const lines: DiffLine[] = [];
  let before = 0;
  let after = 0;
  changes.forEach(({ value, added, removed }, index) => {
    const skipFrom = index === 0 ? 0 : context;
    const skipTo = value.length - (index === changes.length - 1 ? 0 : context);
    value.forEach((text, i) => {
      if (!added) before++;
      if (!removed) after++;
      if (added) lines.push({ kind: 'added', text, after });
      else if (removed) lines.push({ kind: 'removed', text, before });
      else if (i < skipFrom || i >= skipTo || skipTo - skipFrom === 1) lines.push({ kind: 'same', text, before, after });
      else if (i === skipFrom) lines.push({ kind: 'skipped', text: `${(skipTo - skipFrom).toLocaleString()} unchanged lines` });
    });
  });
  return lines;
}
