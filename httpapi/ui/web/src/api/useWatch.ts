import { createParser } from 'eventsource-parser';
import { useEffect, useState } from 'preact/hooks';
import { APIError, send, withParams, type Params } from './client';
import { runWhileVisible } from './live';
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

/**
 * Follows /v1/watch over one connection, for example
 * useWatch<{ nodes: Node; checks: Check }>({ nodes: true, checks: ['critical', 'warning'] }).
 */
export function useWatch<T>(selectors: Record<keyof T & string, string | string[] | true>, params?: Params): Query<Rows<T>> {
  const url = withParams('/v1/watch', { ...selectors, ...params });
  const kinds = Object.keys(selectors).join();
  const [state, setState] = useState<Query<Rows<T>> & { url?: string }>({});
  useEffect(() => {
    const tables = new Map(kinds.split(',').map((kind) => [kind, new Map<string, unknown>()]));
    let lastID: string | undefined;
    async function follow(signal: AbortSignal) {
      let synced = false;
      let changed = false;
      const parser = createParser({
        onEvent({ event, id, data }) {
          const row = JSON.parse(data) as EventData;
          if (event === 'error') throw new APIError(row.Status, row.Error);
          if (event === 'reset') tables.forEach((table) => table.clear());
          if (event === 'put' || event === 'delete') {
            const table = tables.get(row.Selector.split('=')[0] ?? '');
            const key = `${row.Selector}\n${row.Key}`;
            if (event === 'put') table?.set(key, row.Value);
            else table?.delete(key);
          }
          lastID = id ?? lastID;
          synced ||= event === 'synced';
          changed ||= event !== 'heartbeat';
        },
      });
      const response = await send(url, { signal, params: { 'last-event-id': lastID } });
      const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
      for (;;) {
        const { value } = await reader.read().catch(() => ({ value: undefined }));
        if (value === undefined || signal.aborted) throw new APIError(0, 'Lost the connection to the agent.');
        parser.feed(value);
        if (!synced || !changed || lastID === 'partial') continue;
        changed = false;
        setState({ url, data: Object.fromEntries([...tables].map(([kind, table]) => [kind, [...table.values()]])) as Rows<T> });
      }
    }
    return runWhileVisible(follow, (error) => setState((last) => failed(last, url, error)));
  }, [url, kinds]);
  return state.url === url ? state : {};
}
