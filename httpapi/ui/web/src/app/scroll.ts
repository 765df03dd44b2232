// A browser restores the scroll position while the page is still loading its data, and so too short. The UI keeps the position in
// each history entry instead, and applies it again while the page grows.

/** Longer than a read may take. */
const maxRestoreTime = 15_000;
/** Browsers limit the rate at which a history entry can be replaced. */
const saveDelay = 400;

let pendingSave: ReturnType<typeof setTimeout> | undefined;
let restoring: AbortController | undefined;

/** Stores the position in the current history entry. Call it before adding another entry. */
export function saveScroll() {
  clearTimeout(pendingSave);
  restoring?.abort();
  history.replaceState({ ...(history.state as object | null), scrollY }, '');
}

/** Returns to the position of the current history entry, until the user takes over. */
export function restoreScroll() {
  clearTimeout(pendingSave);
  restoring?.abort();
  const top = (history.state as { scrollY?: number } | null)?.scrollY ?? 0;
  if (!top) return scrollTo(0, 0);
  const current = (restoring = new AbortController());
  const observer = new ResizeObserver(() => scrollTo(0, top));
  observer.observe(document.body);
  current.signal.addEventListener('abort', () => observer.disconnect());
  const stop = () => current.abort();
  for (const input of ['wheel', 'pointerdown', 'keydown']) addEventListener(input, stop, { signal: current.signal });
  setTimeout(stop, maxRestoreTime);
}

export function startScrollRestoration() {
  history.scrollRestoration = 'manual';
  addEventListener('scroll', () => {
    if (restoring && !restoring.signal.aborted) return;
    clearTimeout(pendingSave);
    pendingSave = setTimeout(saveScroll, saveDelay);
  });
  restoreScroll(); // after a reload
}
