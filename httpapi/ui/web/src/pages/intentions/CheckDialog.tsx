import { useState } from 'preact/hooks';
import { request } from '../../api/client';
import { useAction } from '../../api/useAction';
import { href } from '../../app/router';
import { Dialog } from '../../components/Dialog';
import { Form } from '../../components/Form';
import { ErrorNotice } from '../../components/States';
import { findDeciding, intentionsPath, intentionTitle, slug, type Intention } from './intentions';
import { ServicePair } from './ServicePair';

function Verdict({ allowed, match }: { allowed: boolean; match?: Intention }) {
  // The API reports every L7 intention as denied.
  const [tone, title] = allowed
    ? ['passing', 'Allowed']
    : match?.Permissions
      ? ['info', 'Depends on the request']
      : ['critical', 'Denied'];
  return (
    <div class={`notice ${tone}`}>
      <strong>{title}</strong>
      {match ? (
        <p>
          Decided by <a href={href('intentions', slug(match))}>{intentionTitle(match)}</a>
        </p>
      ) : (
        'No intention that you can read matches.'
      )}
    </div>
  );
}

export function CheckDialog({ intentions, onClose }: { intentions: Intention[]; onClose: () => void }) {
  const [pair, setPair] = useState<Intention>({ SourceName: '', DestinationName: '' });
  const [result, setResult] = useState<{ pair: Intention; allowed: boolean; match?: Intention }>();
  const { run, error } = useAction();
  async function check() {
    const { SourceName: source, DestinationName: destination } = pair;
    setResult(undefined);
    const { Allowed } = await request<{ Allowed: boolean }>(`${intentionsPath}/check`, { params: { source, destination } });
    setResult({ pair, allowed: Allowed, match: findDeciding(intentions, source, destination) });
  }
  return (
    <Dialog title="Check a connection" onClose={onClose}>
      <Form onSubmit={() => run(check)}>
        <ServicePair value={pair} onChange={setPair} />
        <ErrorNotice error={error} />
        <div role="status">{result?.pair === pair && <Verdict {...result} />}</div>
        <div class="row end">
          <button type="button" onClick={onClose}>
            Close
          </button>
          <button class="primary">Check</button>
        </div>
      </Form>
    </Dialog>
  );
}
