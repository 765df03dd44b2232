import { useEffect, useState } from 'preact/hooks';
import { toAPIError } from '../../../api/client';
import { useQuery, type Query } from '../../../api/useQuery';
import { navigate, route } from '../../../app/router';
import { Form, Select, TextField } from '../../../components/Form';
import { Card } from '../../../components/Page';
import { QueryState } from '../../../components/States';
import { asFolder, compareHref, typedPrefix, type Location } from '../paths';
import { DifferenceList } from './DifferenceList';
import { compareFolders, type Comparison } from './differences';

function SourceForm({ initial, onSubmit }: { initial: Location; onSubmit: (source: Location) => void }) {
  const [folder, setFolder] = useState(initial.folder);
  const [dc, setDC] = useState(initial.dc);
  const datacenters = useQuery<string[]>('/v1/catalog/datacenters').data ?? [];
  return (
    <Card>
      <Form onSubmit={() => onSubmit({ dc, folder: asFolder(typedPrefix(folder, initial.folder)) })}>
        <p class="muted">Compare this folder with a source folder, then promote the differences that you choose into this one.</p>
        <div class="row kv-source">
          <TextField label="Source folder" placeholder="All keys" value={folder} onChange={setFolder} />
          <Select
            label="Source datacenter"
            value={dc}
            options={[...new Set([dc, ...datacenters])].sort().map((name) => [name, name])}
            onChange={setDC}
          />
          <button class="primary">Compare</button>
        </div>
      </Form>
    </Card>
  );
}

/** Reads both folders once, so that the list does not change while the user chooses from it. */
function Result({ source, target, onStale }: { source: Location; target: Location; onStale: () => void }) {
  const [query, setQuery] = useState<Query<Comparison>>({});
  const [sides] = useState([source, target] as const);
  useEffect(() => {
    compareFolders(...sides).then(
      (data) => setQuery({ data }),
      (error) => setQuery({ error: toAPIError(error) }),
    );
  }, [sides]);
  return <QueryState query={query}>{(comparison) => <DifferenceList {...{ source, target, comparison, onStale }} />}</QueryState>;
}

/** The Compare tab. Its folder is the target, so that every write goes to the selected datacenter. */
export function Compare({ folder }: { folder: string }) {
  const { dc, query } = route.value;
  const [runs, setRuns] = useState(0);
  const target = { dc, folder };
  const source = { dc: query.get('source-dc') || dc, folder: asFolder(query.get('source') ?? folder) };
  const url = compareHref(target, source);
  const rerun = () => setRuns(runs + 1);
  function submit(next: Location) {
    navigate(compareHref(target, next), { replace: true });
    rerun();
  }
  return (
    <>
      <SourceForm key={url} initial={source} onSubmit={submit} />
      {query.has('source') && <Result key={`${runs} ${url}`} source={source} target={target} onStale={rerun} />}
    </>
  );
}
