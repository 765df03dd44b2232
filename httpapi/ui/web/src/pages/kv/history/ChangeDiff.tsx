import { useQuery } from '../../../api/useQuery';
import { QueryState } from '../../../components/States';
import { ContentDiff } from '../ContentDiff';
import { parseWithFlags } from '../flags';
import { contentOf, isDotKey, kvPath, type Entry } from '../store';
import { contentAt, type History } from './api';
import type { Change } from './rollbackPlan';

const parseEntries = parseWithFlags<Entry[] | null>;
const parseHistory = parseWithFlags<History>;

/** Compares a key's current value with the one that a rollback will write. It reads both when it is shown. */
export function ChangeDiff({ change: { Key, Action, Revision, ModifyIndex } }: { change: Change }) {
  const path = isDotKey(Key) ? null : kvPath(Key);
  const current = useQuery(path, { optional: true, parse: parseEntries });
  const history = useQuery(Action === 'delete' ? null : path, { params: { history: true }, parse: parseHistory });
  if (!path) return <p>A browser cannot request this key. Use the lictor kv command.</p>;
  function diff(entry?: Entry, revisions?: History['Revisions']) {
    const target = revisions?.find(({ Index }) => Index === Revision);
    if ((entry?.ModifyIndex ?? 0) !== ModifyIndex) return <p>This key changed after the preview, and will be skipped.</p>;
    if (revisions && !target) return <p>Revision {Revision} is gone, so this key will be skipped.</p>;
    return <ContentDiff before={entry ? contentOf(entry) : null} after={contentAt(target)} />;
  }
  return (
    <QueryState query={current}>
      {(entries) =>
        Action === 'delete' ? (
          diff(entries?.[0])
        ) : (
          <QueryState query={history}>{({ Revisions }) => diff(entries?.[0], Revisions)}</QueryState>
        )
      }
    </QueryState>
  );
}
