import { useState } from 'preact/hooks';
import { useAction } from '../../../api/useAction';
import { Dialog } from '../../../components/Dialog';
import { Form, TextField } from '../../../components/Form';
import { count, formatInputTime } from '../../../components/format';
import { ErrorNotice } from '../../../components/States';
import { useCloseSignal } from '../useCloseSignal';
import { IncludeLive } from './IncludeLive';
import { parseTarget, readPlan, type Plan, type Target } from './rollbackPlan';
import { RollbackReview } from './RollbackReview';

const shortcuts = [
  ['5 minutes ago', 5],
  ['1 hour ago', 60],
  ['1 day ago', 24 * 60],
] as const;

/** Returns a folder to its state at an earlier time or index. */
export function RollbackDialog({ folder, onClose }: { folder: string; onClose: () => void }) {
  const [input, setInput] = useState('');
  const [includeLive, setIncludeLive] = useState(false);
  const [found, setFound] = useState(0);
  const [preview, setPreview] = useState<{ target: Target; plan: Plan }>();
  const { run, busy, error } = useAction();
  const closed = useCloseSignal();
  async function load() {
    setPreview(undefined);
    setFound(0);
    const target = { folder, to: parseTarget(input), includeLive };
    setPreview({ target, plan: await readPlan(target, closed, setFound) });
  }
  return (
    <Dialog scope="datacenter" title={`Roll back ${folder || 'all keys'}`} wide={Boolean(preview)} onClose={onClose}>
      {preview ? (
        <RollbackReview {...preview} onBack={() => setPreview(undefined)} onRerun={() => run(load)} onClose={onClose} />
      ) : (
        <Form error={error} onSubmit={() => run(load)}>
          <p>
            Deleted keys come back, changed keys revert, and keys created later are deleted. This needs history for the folder.
          </p>
          <TextField
            label="Time or index"
            refusal={/^Enter a time/}
            required
            placeholder="YYYY-MM-DD HH:MM:SS"
            hint="A time in your time zone, an RFC 3339 time, or a Raft index such as a revision number."
            value={input}
            onChange={setInput}
          />
          <div class="row">
            {shortcuts.map(([title, minutes]) => (
              <button
                key={title}
                type="button"
                class="small"
                onClick={() => setInput(formatInputTime(new Date(Date.now() - minutes * 60_000)))}
              >
                {title}
              </button>
            ))}
          </div>
          <IncludeLive value={includeLive} onChange={setIncludeLive} />
          <ErrorNotice error={error} />
          <div class="row end">
            {busy && <span class="muted">Planning… {count(found, 'change')} so far</span>}
            <button type="button" onClick={onClose}>
              Cancel
            </button>
            <button class="primary" disabled={busy}>
              Preview
            </button>
          </div>
        </Form>
      )}
    </Dialog>
  );
}
