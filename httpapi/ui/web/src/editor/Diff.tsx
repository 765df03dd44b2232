import { useMemo, useState } from 'preact/hooks';
import { count } from '../components/format';
import { compare, type DiffLine } from './compare';
import './editor.css';

const pageSize = 500;
const elements = { added: 'ins', removed: 'del', same: 'span', skipped: 'span' } as const;

const visibleText = (line: string) => line.replace(/^\ufeff|\r?\n$/g, '');

function invisibleText(line: string) {
  const ending = line.endsWith('\r\n') ? 'CRLF' : line.endsWith('\n') ? 'LF' : 'no line ending';
  return line.startsWith('\ufeff') ? `BOM, ${ending}` : ending;
}

function summarize(lines: DiffLine[]) {
  const added = lines.filter(({ kind }) => kind === 'added');
  const removed = lines.filter(({ kind }) => kind === 'removed');
  return {
    lines,
    summary: `${count(added.length, 'line')} added, ${removed.length.toLocaleString()} removed`,
    endingsDiffer: removed.length > 0 && new Set([...added, ...removed].map(({ text }) => invisibleText(text))).size > 1,
  };
}

/** A unified diff of two texts. */
export function Diff({ before, after }: { before: string; after: string }) {
  const { lines, summary, endingsDiffer } = useMemo(() => summarize(compare(before, after)), [before, after]);
  const [limit, setLimit] = useState(pageSize);
  if (before === after) return <p class="muted">No changes.</p>;
  return (
    <div class="editor">
      <div class="diff" role="group" aria-label="Changes" tabIndex={0}>
        {lines.slice(0, limit).map((line, i) => {
          const Text = elements[line.kind];
          return (
            <div key={i} class={`diff-${line.kind}`}>
              <span class="diff-number">{line.before}</span>
              <span class="diff-number">{line.after}</span>
              <Text class="diff-text">{visibleText(line.text)}</Text>
              {endingsDiffer && Text !== 'span' && <small>{invisibleText(line.text)}</small>}
            </div>
          );
        })}
      </div>
      <div class="editor-status row spread">
        {summary}
        {lines.length > limit && (
          <button type="button" class="small" onClick={() => setLimit(limit + pageSize)}>
            Show more ({count(lines.length - limit, 'line')} hidden)
          </button>
        )}
      </div>
    </div>
  );
}
