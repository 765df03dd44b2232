import { Checkbox } from '../../../components/Form';

/** Lets a rollback or an undo change the keys that it would skip. */
export function IncludeLive(props: { value: boolean; onChange: (value: boolean) => void }) {
  return (
    <>
      <Checkbox label="Include keys of live processes" {...props} />
      <small>
        These are keys that a session holds or held, and keys with a TTL. Changing them can end a lock or name the wrong leader.
      </small>
    </>
  );
}
