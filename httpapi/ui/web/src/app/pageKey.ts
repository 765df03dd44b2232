import { signal } from '@preact/signals';
import { onLogout, token } from '../api/token';
import { hasInput } from './router';

/** Changes whenever the page must discard its state. */
export const pageKey = signal(0);

const resetPage = () => void (pageKey.value = pageKey.peek() + 1);

// Another token must not see what the last one loaded. A page with input stays, so that logging in again loses no work.
token.subscribe(() => {
  if (!hasInput()) resetPage();
});

// Input can hold secrets too, so nothing survives a logout.
onLogout(resetPage);
