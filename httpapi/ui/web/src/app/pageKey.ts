import { batch, signal } from '@preact/signals';
import { onLogout, onTokenChange } from '../api/token';
import { holdEdit } from './edits';

/** Changes whenever the page must discard its state. */
export const pageKey = signal(0);

const resetPage = () => void (pageKey.value = pageKey.peek() + 1);

// Nothing outlives the token that read it. An unsaved edit is held, so that logging in again loses no work.
onTokenChange(() =>
  batch(() => {
    holdEdit();
    resetPage();
  }),
);

// A tab that missed a login has no token to change.
onLogout(resetPage);
