import type { APIError } from './APIError';

// On HTTP/1.1 a browser opens six connections to a host for all of its windows, so a page holds at most one. Its stream or
// its main query has it, or else one blocking query at a time. The other queries poll.

let streams = 0;
let blockingQuery: AbortController | undefined;

/** Runs a stream or a main query, and interrupts the blocking query that holds the connection. */
export async function holdForStream(run: () => Promise<void>) {
  streams++;
  blockingQuery?.abort();
  try {
    await run();
  } finally {
    streams--;
  }
}

export const connectionHeld = () => streams > 0 || blockingQuery !== undefined;

/** Runs a blocking query while the connection is not held. It returns undefined if a stream interrupts the query. */
export async function holdForQuery<T>(signal: AbortSignal, run: (signal: AbortSignal) => Promise<T>) {
  const own = (blockingQuery = new AbortController());
  try {
    return await run(AbortSignal.any([signal, own.signal]));
  } catch (error) {
    if (!own.signal.aborted) throw error;
  } finally {
    blockingQuery = undefined;
  }
}

// Without a leader, the agent holds many reads for seconds. Two connections stay free for the requests that report the outage.
// Once the page shows it, no card should wait for its error. The limit ends, unless the agent holds those requests too.
const usualReads = 3;
let maxReads = usualReads;
let serversError: APIError | undefined;
let reads = 0;
const waiting = new Set<() => void>();

function wakeWaiting() {
  for (const wake of [...waiting]) wake();
}

/** Notes whether the page shows the banner of an outage, and the agent's error if it reaches no server. */
export function setOutageShown(shown: boolean, error?: APIError) {
  maxReads = shown && !error ? Infinity : usualReads;
  serversError = error;
  wakeWaiting();
}

function awaitTurn(signal: AbortSignal) {
  return new Promise<void>((resolve) => {
    const wake = () => {
      waiting.delete(wake);
      signal.removeEventListener('abort', wake);
      resolve();
    };
    waiting.add(wake);
    signal.addEventListener('abort', wake);
  });
}

/** Runs a read that does not block once fewer than maxReads are in flight. It does not wait for a turn to ask unreachable servers. */
export async function inTurn<T>(signal: AbortSignal, needsServer: boolean, run: () => Promise<T>) {
  while (reads >= maxReads && !signal.aborted) {
    if (needsServer && serversError) throw serversError;
    await awaitTurn(signal);
  }
  reads++;
  try {
    return await run();
  } finally {
    reads--;
    wakeWaiting();
  }
}

let pollers = new AbortController();

/** Aborts at the next refreshPolls. */
export const nextRefresh = () => pollers.signal;

/** Makes the queries that poll instead of blocking read again at once. */
export function refreshPolls() {
  pollers.abort();
  pollers = new AbortController();
}
