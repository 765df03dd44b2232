import { signal } from '@preact/signals';
import { onTokenEnd, randomID } from '../api/token';
import { navigate, route, useQueryParam } from './router';

// Users search for secrets, so no search outlives the token that it was typed with.

/** The URL parameters that hold typed text. */
const searchParams = ['filter', 'search'];

export function withoutSearches(address: string) {
  const url = new URL(address);
  if (!searchParams.some((name) => url.searchParams.has(name))) return url.href;
  for (const name of [...searchParams, 'page']) url.searchParams.delete(name);
  return url.href;
}

function removeSearches() {
  const url = withoutSearches(location.href);
  if (url !== location.href) navigate(url, { replace: true });
}

/** What an entry of the tab's history stores. */
interface Visit {
  id: string;
  /** The value of endedTokens when the entry was last shown. */
  endedTokens: number;
}

const storageKey = 'lictor-ended-tokens';

const endedTokens = () => Number(sessionStorage.getItem(storageKey));
const currentVisit = () => (history.state as { visit?: Visit } | null)?.visit;

/** A page cannot change earlier entries of the history, so each loses its searches when it is shown again. */
function recordVisit() {
  const last = currentVisit();
  if (last?.endedTokens === endedTokens()) return;
  history.replaceState({ ...history.state, visit: { id: randomID(), endedTokens: endedTokens() } satisfies Visit }, '');
  if (last) removeSearches();
}

const privateSearch = signal<{ visit?: string; text: string }>();

route.subscribe(recordVisit);

onTokenEnd(() => {
  privateSearch.value = undefined;
  sessionStorage.setItem(storageKey, String(endedTokens() + 1));
  recordVisit();
});

/**
 * Keeps a search of secrets in memory, because the browser records every URL. Back still returns to the latest such search, and a
 * link can set it with the parameter `filter`.
 */
export function usePrivateSearch(): [string, (text: string) => void] {
  const [linked, setLinked] = useQueryParam('filter');
  const latest = privateSearch.value;
  function set(text: string) {
    if (linked) setLinked('');
    privateSearch.value = { visit: currentVisit()?.id, text };
  }
  return [latest && latest.visit === currentVisit()?.id ? latest.text : linked, set];
}
