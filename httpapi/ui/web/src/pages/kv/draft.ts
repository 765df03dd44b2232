import { applyPatch, structuredPatch } from 'diff';
import { decodeText, encodeText, normalizeBase64 } from './encoding';
import { maxFlags, validFlags } from './flags';
import { sameContent, type Content } from './store';

/** A form's input. `text` or `base64`, if set, holds what the user typed over Value. */
export interface Draft extends Content {
  text?: string;
  base64?: string;
}

export function draftValue({ Value, text, base64 }: Draft) {
  if (base64 !== undefined) {
    const value = normalizeBase64(base64);
    if (value === undefined) throw new Error('The value is not valid base64.');
    return value;
  }
  return text === undefined ? Value : encodeText(text);
}

/** Validates and encodes a draft. */
export function draftContent(draft: Draft): Content {
  const flags = draft.Flags.trim() || '0';
  if (!validFlags(flags)) throw new Error(`Flags must be a whole number from 0 to ${maxFlags}.`);
  return { Value: draftValue(draft), Flags: String(BigInt(flags)), TTL: draft.TTL.trim() };
}

export function isStored(draft: Draft, stored: Content | null) {
  try {
    return sameContent(draftContent(draft), stored);
  } catch {
    return false; // an invalid draft
  }
}

/** Applies the user's edit of `base` to `theirs`. It returns undefined if the two edits overlap. */
export function merge(base: Content, mine: Content, theirs: Content): Content | undefined {
  const [value, Flags, TTL] = (['Value', 'Flags', 'TTL'] as const).map((field) => {
    if (mine[field] === base[field] || mine[field] === theirs[field]) return theirs[field];
    return theirs[field] === base[field] ? mine[field] : undefined;
  });
  const Value = value ?? mergeLines(base.Value, mine.Value, theirs.Value);
  return Value === undefined || Flags === undefined || TTL === undefined ? undefined : { Value, Flags, TTL };
}

function mergeLines(...values: string[]) {
  const [base, mine, theirs] = values.map(decodeText);
  if (base === undefined || mine === undefined || theirs === undefined) return undefined;
  const apply = (edited: string, target: string) =>
    applyPatch(target, structuredPatch('', '', base, edited, '', '', { context: 1 }));
  // A patch can land on a similar block elsewhere, so both orders must give the same text.
  const merged = apply(mine, theirs);
  return merged !== false && merged === apply(theirs, mine) ? encodeText(merged) : undefined;
}
