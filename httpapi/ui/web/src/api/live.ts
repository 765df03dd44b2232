import { toAPIError, type APIError } from './client';

/** Resolves after `ms`, or earlier if the signal aborts. */
export function sleep(ms: number, signal: AbortSignal) {
  return new Promise<void>((resolve) => {
    const finish = () => {
      clearTimeout(timer);
      signal.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, ms);
    signal.addEventListener('abort', finish);
  });
}

/**
 * Runs `task` until it succeeds and returns a function that stops it. A hidden tab aborts the task and restarts it when shown,
 * because browsers allow only six connections per host.
 */
export function runWhileVisible(task: (signal: AbortSignal) => Promise<void>, onError: (error: APIError) => void) {
  let controller = new AbortController();
  let finished = false;
  async function retry(signal: AbortSignal) {
    for (let pause = 500; !signal.aborted; pause = Math.min(pause * 2, 5000)) {
      try {
        await task(signal);
        finished ||= !signal.aborted;
        return;
      } catch (error) {
        if (signal.aborted) return;
        onError(toAPIError(error));
        await sleep(pause, signal);
      }
    }
  }
  function restart() {
    controller.abort();
    controller = new AbortController();
    if (!document.hidden && !finished) void retry(controller.signal);
  }
  document.addEventListener('visibilitychange', restart);
  restart();
  return () => {
    document.removeEventListener('visibilitychange', restart);
    controller.abort();
  };
}
