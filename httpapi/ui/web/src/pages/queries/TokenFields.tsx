import { useState } from 'preact/hooks';
import { Select, TextField } from '../../components/Form';
import { hiddenToken } from './queries';

const choices: [string, string][] = [
  ['keep', 'The stored token'],
  ['caller', "The caller's token"],
  ['new', 'A token that I enter'],
];

/** Chooses the query's token without displaying the stored one. */
export function TokenFields({ stored, value, onChange }: { stored: string; value: string; onChange: (token: string) => void }) {
  const [choice, setChoice] = useState(!value ? 'caller' : value === stored ? 'keep' : 'new');
  function choose(next: string) {
    setChoice(next);
    onChange(next === 'keep' ? stored : '');
  }
  return (
    <>
      <div class="grid">
        <Select label="Run with" options={stored ? choices : choices.slice(1)} value={choice} onChange={choose} />
        {choice === 'new' && (
          <TextField
            secret
            required
            label="Token secret"
            hint="Anyone who knows the query's name gets the results that this token can read."
            value={value}
            onChange={onChange}
          />
        )}
      </div>
      {value === hiddenToken && (
        <p class="notice warning">
          The stored token is hidden from you, and saving cannot preserve it. Log in with acl:write, or choose another token for
          this query.
        </p>
      )}
    </>
  );
}
