import { useState } from 'preact/hooks';
import { useAllowed } from '../../../auth/permissions';
import { Badge, type Tone } from '../../../components/Badge';
import { Dialog } from '../../../components/Dialog';
import { count } from '../../../components/format';
import { Facts } from '../../../components/Page';
import { Empty } from '../../../components/States';
import { Table } from '../../../components/Table';
import { ContentDiff } from '../ContentDiff';
import { compareHref, type Location } from '../paths';
import { kindOf, type Comparison, type Difference } from './differences';
import { PromoteDialog } from './PromoteDialog';

const kinds = {
  create: { title: 'Only in the source', tone: 'passing' },
  update: { title: 'Different', tone: 'info' },
  delete: { title: 'Only in the target', tone: 'warning' },
} satisfies Record<string, { title: string; tone: Tone }>;

const describe = ({ dc, folder }: Location) => `${folder || 'All keys'} in ${dc}`;
const labelOf = ({ name }: Difference) => name || '(value of this folder)';

interface Props {
  source: Location;
  target: Location;
  comparison: Comparison;
  /** Called once a promotion may have changed the target. */
  onStale: () => void;
}

export function DifferenceList({ source, target, comparison: { differences, identical, sourceKeys, filtered }, onStale }: Props) {
  const [chosen, setChosen] = useState(new Set<Difference>());
  const [shown, setShown] = useState<Difference>();
  const [promoting, setPromoting] = useState(false);
  const writable = useAllowed([['key', 'write-any', target.folder]]);
  const promotable = differences.filter(({ blocked }) => !blocked);
  function toggle(difference: Difference) {
    const next = new Set(chosen);
    if (!next.delete(difference)) next.add(difference);
    setChosen(next);
  }
  const nameCell = (difference: Difference) => (
    <label class="row kv-choice">
      {writable && (
        <input
          type="checkbox"
          checked={chosen.has(difference)}
          disabled={Boolean(difference.blocked)}
          onChange={() => toggle(difference)}
        />
      )}
      <code class="kv-name">{labelOf(difference)}</code>
    </label>
  );
  const statusCell = (difference: Difference) => (
    <div class="row">
      <Badge tone={kinds[kindOf(difference)].tone}>{kinds[kindOf(difference)].title}</Badge>
      {difference.blocked && <small>{difference.blocked}</small>}
    </div>
  );
  return (
    <>
      <div class="row spread">
        <Facts
          facts={[
            ['Source', describe(source)],
            ['Target', describe(target)],
            ...Object.entries(kinds).map(([kind, { title }]): [string, number] => [
              title,
              differences.filter((d) => kindOf(d) === kind).length,
            ]),
            ['Identical', identical],
          ]}
        />
        <a class="button" href={compareHref(source, target)}>
          Swap source and target
        </a>
      </div>
      {filtered && (
        <div class="notice warning">
          ACLs may hide keys from your token, so this comparison can be incomplete. Deletions are not offered.
        </div>
      )}
      {!sourceKeys && <div class="notice warning">The source has no keys. Check its name and datacenter.</div>}
      <Table
        label="Differences"
        rows={differences}
        rowKey={({ name }) => name}
        empty={<Empty title="No differences" />}
        columns={[
          { title: 'Key', cell: nameCell },
          { title: 'Status', cell: statusCell },
          {
            title: 'Changes',
            class: 'end',
            cell: (difference) => (
              <button class="small" aria-label={`Diff ${labelOf(difference)}`} onClick={() => setShown(difference)}>
                Diff
              </button>
            ),
          },
        ]}
      />
      {writable && promotable.length > 0 && (
        <div class="row">
          <button class="primary" disabled={!chosen.size} onClick={() => setPromoting(true)}>
            Preview promotion of {count(chosen.size, 'key')}
          </button>
          <button onClick={() => setChosen(new Set(chosen.size ? [] : promotable))}>
            {chosen.size ? 'Select none' : 'Select all'}
          </button>
        </div>
      )}
      {shown && (
        <Dialog wide title={labelOf(shown)} onClose={() => setShown(undefined)}>
          <p class="muted">
            Changes from the target ({describe(target)}) to the source ({describe(source)}).
          </p>
          <ContentDiff before={shown.target} after={shown.source} />
          <div class="row end">
            <button onClick={() => setShown(undefined)}>Close</button>
          </div>
        </Dialog>
      )}
      {promoting && (
        <PromoteDialog
          folder={target.folder}
          differences={promotable.filter((difference) => chosen.has(difference))}
          onClose={(attempted) => (attempted ? onStale() : setPromoting(false))}
        />
      )}
    </>
  );
}
