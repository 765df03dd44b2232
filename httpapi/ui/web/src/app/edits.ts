import { signal } from '@preact/signals';
import { useLayoutEffect, useState } from 'preact/hooks';
import { onLogout } from '../api/token';
import { hasInput, route } from './router';
import { withoutSearches } from './searches';

// A change of token discards the page. Only the unsaved edit of its form is handed to the page that replaces it.

/** The edit of the mounted form. A page has at most one. */
let current: unknown;

const held = signal<{ url: string; edit: unknown }>();

const pageURL = () => withoutSearches(location.href);

/** Holds the unsaved edit, until a form of this page takes it or the user leaves. Call it before the page is discarded. */
export function holdEdit() {
  if (current !== undefined && hasInput()) held.value = { url: pageURL(), edit: current };
  current = undefined;
}

/** Reports whether an edit waits for a token that may see it. */
export const isEditHeld = () => held.value !== undefined;

route.subscribe(() => {
  if (held.peek()?.url !== pageURL()) held.value = undefined;
});

onLogout(() => {
  current = undefined;
  held.value = undefined;
});

/**
 * Like useState, for a form's unsaved edit, which survives a change of token. An edit contains what the former token read. So a form
 * must mount only after the current token has read its object, and pass `mayRestore` if writers see more of that than readers.
 */
export function useEdit<T>(mayRestore = true) {
  const [own, setEdit] = useState<T>();
  const restored = mayRestore ? (held.value?.edit as T | undefined) : undefined;
  const edit = own ?? restored;
  useLayoutEffect(() => {
    if (restored === undefined) return;
    setEdit((typed) => typed ?? restored);
    held.value = undefined;
  }, [restored]);
  useLayoutEffect(() => {
    current = edit;
    return () => void (current = undefined);
  }, [edit]);
  return [edit, setEdit] as const;
}
