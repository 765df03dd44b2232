import { createParser } from 'eventsource-parser';
import { useEffect, useState } from 'preact/hooks';
import { APIError, send, toAPIError, withParams, type Params } from './client';
import { holdForStream } from './connection';
import { runWhileVisible, sleep } from './live';
import { leaderless } from './outage';
import { failed, type Query } from './useQuery';

/** The rows of each kind of selector. */
type Rows<T> = { [Kind in keyof T]: T[Kind][] };

interface EventData {
  Selector: string;
  Key: string;
  Value: unknown;
  Status: number;
  Error: string;
}

const leaderlessInterval = 5000;

/** The API names the selector that failed. The user did not write it, so only the cause is of use. */
const withoutSelector = ({ status, message }: APIError) =>
  new APIError(status, message.replace(/^selector "(?:[^"\\]|\\.)*": /, ''));

/**
 * Follows /v1/watch. A page calls this once, with all of its selectors, because it may hold only one connection. For example:
 * useWatch<{ nodes: Node; checks: Check }>({ nodes: true, checks: ['critical', 'warning'] }).
 */
export function useWatch<T>(selectors: Record<keyof T & string, string | string[] | true>, params?: Params): Query<Rows<T>> {
  const url = withParams('/v1/watch', { ...selectors, ...params });
  const kinds = Object.keys(selectors).join();
  const [state, setState] = useState<Query<Rows<T>> & { id?: string }>({});
  useEffect(() => {
    const tables = new Map(kinds.split(',').map((kind) => [kind, new Map<string, unknown>()]));
    let lastID: string | undefined;
    let updated: number | undefined;
    let synced = false;
    async function stream(signal: AbortSignal) {
      synced = false;
      let changed = false;
      let failure: APIError | undefined;
      const parser = createParser({
        onEvent({ event, id, data }) {
          const row = JSON.parse(data) as EventData;
          if (event === 'error') return void (failure = new APIError(row.Status, row.Error));
          if (event === 'reset') tables.forEach((table) => table.clear());
          if (event === 'put' || event === 'delete') {
            const table = tables.get(row.Selector.split('=')[0] ?? '');
            const key = `${row.Selector}\n${row.Key}`;
            if (event === 'put') table?.set(key, row.Value);
            else table?.delete(key);
          }
          lastID = id ?? lastID;
          synced ||= event === 'synced';
          if (synced) updated = Date.now();
          changed ||= event !== 'heartbeat';
        },
      });
      const response = await send(url, { signal, allowStale: true, params: { 'last-event-id': lastID } });
      const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
      try {
        for (;;) {
          const { value } = await reader.read();
          if (value === undefined || signal.aborted) throw new APIError(0, 'Lost the connection to the agent.');
          parser.feed(value);
          if (synced && changed && lastID !== 'partial') {
            changed = false;
            setState({
              id: url,
              data: Object.fromEntries([...tables].map(([kind, table]) => [kind, [...table.values()]])) as Rows<T>,
            });
          }
          if (failure) throw failure;
        }
      } finally {
        reader.cancel().catch(() => undefined); // it has failed already
      }
    }
    async function follow(signal: AbortSignal) {
      while (!signal.aborted) {
        try {
          await stream(signal);
        } catch (error) {
          // Without a leader, a stream ends after its snapshot. That is a stale read, and the banner says so.
          if (!synced || !leaderless.peek() || toAPIError(error).status < 500) throw error;
          await sleep(leaderlessInterval, signal);
        }
      }
    }
    return runWhileVisible(
      (signal) => holdForStream(() => follow(signal)),
      (error) => setState((last) => failed({ ...last, updated }, url, withoutSelector(error))),
    );
  }, [url, kinds]);
  return state.id === url ? state : {};
}
