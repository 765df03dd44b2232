import { useMemo } from 'preact/hooks';
import { formatBytes } from '../../components/format';
import { Facts } from '../../components/Page';
import { Diff } from '../../editor';
import { decodeText, describeEncoding, hexPreview, sizeOf } from './encoding';
import { contentOf, sameContent, type Content } from './store';

const change = (before: string, after: string) => before !== after && `${before} → ${after}`;

/** Compares two versions of a key, including what a text diff cannot show. Null is a key that does not exist. */
export function ContentDiff(props: { before: Content | null; after: Content | null }) {
  const before = contentOf(props.before);
  const after = contentOf(props.after);
  const [a, b] = useMemo(() => [before.Value, after.Value].map(decodeText), [before.Value, after.Value]);
  if (sameContent(props.before, props.after)) return <p class="muted">No differences.</p>;
  const [left, right] = a !== undefined && b !== undefined ? [a, b] : [hexPreview(before.Value), hexPreview(after.Value)];
  const size = (content: Content | null) => (content ? formatBytes(sizeOf(content.Value)) : 'no key');
  return (
    <>
      {left !== right && <Diff before={left} after={right} />}
      {left === right && before.Value !== after.Value && <p>The values differ beyond the hex preview.</p>}
      <Facts
        facts={[
          ['Size', change(size(props.before), size(props.after)) || size(props.after)],
          ['Encoding', before.Value && after.Value && change(describeEncoding(a), describeEncoding(b))],
          ['Flags', change(before.Flags, after.Flags)],
          ['TTL', change(before.TTL || 'none', after.TTL || 'none')],
        ]}
      />
    </>
  );
}
