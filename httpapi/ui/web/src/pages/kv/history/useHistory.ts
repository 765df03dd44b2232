import { useEffect, useState } from 'preact/hooks';
import { runWhileVisible, sleep } from '../../../api/live';
import type { Query } from '../../../api/useQuery';
import { readHistory, type History } from './api';

/** Follows a key's history. Unlike useQuery, it does not round flags. */
export function useHistory(key: string) {
  const [state, setState] = useState<Query<History>>({});
  useEffect(() => {
    async function follow(signal: AbortSignal) {
      for (let index = 0; !signal.aborted; await sleep(500, signal)) {
        const result = await readHistory(key, index, signal);
        setState({ data: result.history });
        index = result.index;
      }
    }
    return runWhileVisible(follow, (error) => setState((last) => (error.status === 403 ? { error } : { ...last, error })));
  }, [key]);
  return state;
}
