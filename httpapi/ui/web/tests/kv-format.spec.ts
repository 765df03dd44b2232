import { expect, test } from '@playwright/test';
import { parseExport } from '../src/pages/kv/exportFormat';

const key = 'é,"flags": 1';
const file = `[\n{"key": ${JSON.stringify(key)}, "flags": 9007199254740993, "value": "YQ=="}\n]`;

test('import reads the forms in which users save an export', () => {
  for (const text of [file, `\r\n${file}\r\n`, file.slice(1, -1), file.replace('"key"', '"Key"')])
    expect(parseExport(text)).toEqual([{ key, content: { Value: 'YQ==', Flags: '9007199254740993', TTL: '' } }]);
});

test('import names the problem in a bad file', () => {
  for (const [text, problem] of [
    ['', 'empty'],
    [file.slice(0, -1), 'not valid JSON'],
    ['[null]', 'Entry 1 has no "key"'],
    ['[{"key": "a", "val": "YQ=="}]', '"value" is missing'],
    ['[{"key": "a", "value": "red"}]', 'must be base64'],
    ['[{"key": "a", "value": "", "flags": 18446744073709551616}]', '"flags" must be'],
    ['[{"key": "a", "value": "", "flags": 1.8e19}]', '"flags" must be'],
    ['[{"key": "a/"}, {"key": "a/"}]', 'more than one entry for a/'],
    ['[{"key": "a\\ud800", "value": ""}]', 'half of a surrogate pair'],
    ['[{"key": "a", "value": "", "namespace": "team"}]', 'only the default namespace'],
  ] as const)
    expect(() => parseExport(text)).toThrow(problem);
});
