import { useMemo, useState } from 'preact/hooks';
import { useAction } from '../../api/useAction';
import { Select, TextField } from '../../components/Form';
import { formatBytes } from '../../components/format';
import { ErrorNotice } from '../../components/States';
import { detectLanguage, Editor, type Language } from '../../editor';
import { draftValue, type Draft } from './draft';
import { decodeText, describeEncoding, fromBase64, hexPreview, toBase64 } from './encoding';
import { download, FileButton, readBytes } from './files';
import { baseName } from './paths';
import { contentOf } from './store';

type Format = Language | 'hex' | 'base64';

const textFormats: [Format, string][] = [
  ['text', 'Plain text'],
  ['json', 'JSON'],
  ['yaml', 'YAML'],
  ['hcl', 'HCL'],
  ['properties', 'Properties'],
];
const binaryFormats: [Format, string][] = [
  ['hex', 'Hex preview'],
  ['base64', 'Base64'],
];

/** Protects the browser tab. The agent enforces kv_max_value_size, which is normally far lower. */
const maxUploadBytes = 16 << 20;

interface Props {
  name: string;
  draft: Draft;
  readOnly?: boolean;
  onChange: (draft: Draft) => void;
  onValidate: (problem: string | undefined) => void;
}

/** The inputs for a key's value, flags and TTL. */
export function ValueFields({ name, draft, readOnly, onChange, onValidate }: Props) {
  const { run, error } = useAction();
  const [chosen, setChosen] = useState<Format>();
  const decoded = useMemo(() => decodeText(draft.Value), [draft.Value]);
  const text = draft.text ?? decoded ?? '';
  const sample = decoded || text; // a syntax error in an edit must not change the language
  const detected = useMemo(() => detectLanguage(name, sample), [name, sample]);
  const format = decoded !== undefined || chosen === 'base64' ? (chosen ?? detected) : 'hex';

  const attempt = (action: () => void) => run(() => Promise.resolve().then(action));
  function changeFormat(next: Format) {
    if (draft.text !== undefined || draft.base64 !== undefined) onChange({ ...contentOf(draft), Value: draftValue(draft) });
    if (next === 'hex') onValidate(undefined);
    setChosen(next);
  }
  async function upload(file: File) {
    if (file.size > maxUploadBytes) throw new Error(`${file.name} (${formatBytes(file.size)}) is too large for a KV value.`);
    const Value = toBase64(await readBytes(file));
    if (decodeText(Value) === undefined) onValidate(undefined);
    onChange({ ...contentOf(draft), Value });
  }

  return (
    <>
      <div class="row spread">
        <div class="row">
          <Select
            compact
            label="Format"
            value={format}
            options={decoded !== undefined ? [...textFormats, ...binaryFormats] : binaryFormats}
            onChange={(next) => attempt(() => changeFormat(next))}
          />
          <span class="muted">{describeEncoding(decoded)}</span>
        </div>
        <div class="row">
          {!readOnly && <FileButton label="Upload" onChoose={(file) => run(() => upload(file))} />}
          <button type="button" onClick={() => attempt(() => download(baseName(name) || 'value', fromBase64(draftValue(draft))))}>
            Download
          </button>
        </div>
      </div>
      <ErrorNotice error={error} />
      {format === 'hex' ? (
        <pre class="kv-hex" tabIndex={0} role="group" aria-label="Hex preview">
          {hexPreview(draft.Value) || 'The value is empty.'}
        </pre>
      ) : format === 'base64' ? (
        <Editor
          key="base64"
          label="Value"
          readOnly={readOnly}
          language="text"
          value={draft.base64 ?? draft.Value}
          onValidate={onValidate}
          onChange={(typed) => onChange({ ...draft, base64: typed === draft.Value ? undefined : typed })}
        />
      ) : (
        <Editor
          key="text"
          label="Value"
          readOnly={readOnly}
          language={format}
          value={text}
          onValidate={onValidate}
          onChange={(typed) => onChange({ ...draft, text: typed === decoded ? undefined : typed })}
        />
      )}
      <div class="grid">
        <TextField
          label="Flags"
          refusal={/^Flags /}
          disabled={readOnly}
          hint="An unsigned 64-bit number for your application."
          value={draft.Flags}
          onChange={(Flags) => onChange({ ...draft, Flags })}
        />
        <TextField
          label="TTL"
          refusal={/\bTTL\b/}
          disabled={readOnly}
          placeholder="Never expires"
          hint="From 1s to 24h. Every save restarts it."
          value={draft.TTL}
          onChange={(TTL) => onChange({ ...draft, TTL })}
        />
      </div>
    </>
  );
}
