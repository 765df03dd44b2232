import { computed } from '@preact/signals';
import { toAPIError, type APIError } from './client';
import { leaderless } from './outage';
import { token } from './token';

/** Resolves after `ms`, or earlier if the signal aborts. */
export function sleep(ms: number, signal: AbortSignal) {
  return new Promise<void>((resolve) => {
    if (signal.aborted) return resolve();
    const finish = () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, ms);
    signal.addEventListener('abort', finish);
  });
}

/** Changes whenever a request in flight would now be sent differently. */
const requestContext = computed(() => [token.value, leaderless.value]);

/**
 * Runs `task` until it succeeds and returns a function that stops it. A hidden tab aborts the task and restarts it when shown,
 * because browsers allow only six connections per host. The task also restarts with a new token, and when a leader is lost or found.
 * With `stopIfDenied`, only a new token restarts it after a 403.
 */
export function runWhileVisible(
  task: (signal: AbortSignal) => Promise<void>,
  onError: (error: APIError) => void,
  stopIfDenied = false,
) {
  let controller = new AbortController();
  let finished = false;
  let deniedToken: string | undefined;
  async function retry(signal: AbortSignal) {
    for (let pause = 500; !signal.aborted; pause = Math.min(pause * 2, 5000)) {
      try {
        await task(signal);
        finished ||= !signal.aborted;
        return;
      } catch (error) {
        if (signal.aborted) return;
        const failure = toAPIError(error);
        onError(failure);
        if (stopIfDenied && failure.status === 403) return void (deniedToken = token.peek());
        await sleep(pause, signal);
      }
    }
  }
  function restart() {
    if (deniedToken === token.peek()) return;
    deniedToken = undefined;
    controller.abort();
    controller = new AbortController();
    if (!document.hidden && !finished) void retry(controller.signal);
  }
  document.addEventListener('visibilitychange', restart);
  const unsubscribe = requestContext.subscribe(restart); // also starts the task
  return () => {
    unsubscribe();
    document.removeEventListener('visibilitychange', restart);
    controller.abort();
  };
}
