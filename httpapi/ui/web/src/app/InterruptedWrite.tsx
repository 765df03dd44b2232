import { signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { onTokenChange } from '../api/token';

// A change of token closes the dialog that reports a write of several steps. The tab may be hidden, so a toast is not enough.

let unfinishedWrites = 0;
const interrupted = signal(false);

onTokenChange(() => {
  if (unfinishedWrites > 0) interrupted.value = true;
});

/** Tells the user if the token changes while `unfinished` is true: the write is running, or has stopped at an error. */
export function useInterruptionNotice(unfinished: boolean) {
  useLayoutEffect(() => {
    if (!unfinished) return;
    unfinishedWrites++;
    return () => void unfinishedWrites--;
  }, [unfinished]);
}

/** Stays until the user dismisses it. It names no key, because the current token may not see them. */
export function InterruptedWrite() {
  if (!interrupted.value) return null;
  return (
    <div class="notice warning problems" role="alert">
      <p>
        The token changed or ended during a write of several keys, which may be incomplete. Preview it again to see what is left.
      </p>
      <div>
        <button class="small" onClick={() => (interrupted.value = false)}>
          Dismiss
        </button>
      </div>
    </div>
  );
}
