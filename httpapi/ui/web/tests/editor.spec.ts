import { ChangeSet, type ChangeSpec } from '@codemirror/state';
import { compare } from '../src/editor/compare';
import { detectLanguage, type Language } from '../src/editor/language';
import { Source } from '../src/editor/Source';
import { validate } from '../src/editor/validate';
import { expect, test } from './support/fixtures';

test('edits preserve line endings and a BOM', () => {
  const original = '\ufeffa\r\nb\nc\rd';
  const cases: [ChangeSpec, string][] = [
    [{ from: 0, insert: 'x' }, '\ufeffxa\r\nb\nc\rd'],
    [
      [
        { from: 1, insert: '\nx' },
        { from: 3, insert: '\ny' },
      ],
      '\ufeffa\r\nx\r\nb\ny\nc\rd',
    ],
    [{ from: 5, insert: '\nz' }, '\ufeffa\r\nb\nc\nz\rd'],
    [{ from: 0, to: 4 }, '\ufeffc\rd'],
    [{ from: 0, to: 7, insert: 'x\ny' }, '\ufeffx\r\ny'],
  ];
  for (const [spec, want] of cases) {
    const source = new Source(original);
    const edit = ChangeSet.of(spec, source.doc.length);
    const undo = edit.invert(source.doc);
    expect(source.apply(edit)).toBe(want);
    expect(source.apply(undo)).toBe(original);
  }
});

test('validation finds the line of the first error', () => {
  const cases: [Language, string, number?][] = [
    ['json', '{"a": [1, null]}'],
    ['json', '{\n"a": 1,\n"b": x\n}', 3],
    ['yaml', 'a: !Ref b\n---\na: 2'],
    ['yaml', 'a: 1\na: 2', 2],
    ['hcl', 'key_prefix "" { policy = "read", "a b" = [1, -2.5e3, true, {},] } # c\n/* d */ e = "${f("g")}\\n"'],
    ['hcl', 'a = <<-EOT\n  "EOT\n  EOT\nb.c = 0x1f'],
    ['hcl', '{"acl": "read"}'],
    ['hcl', 'key "" {\n policy = read\n}', 2],
    ['hcl', 'a = 1\nkey "" {\n policy = "read"\n', 2],
    ['hcl', 'a = "x\nb = "y"', 1],
    ['hcl', 'a = 1\n}', 2],
    ['properties', '# C:\\users\na=C:\\\\users \\u00e9'],
    ['properties', 'a=1\nb=C:\\users', 2],
  ];
  for (const [language, text, line] of cases) {
    const problem = validate(language, text);
    expect(problem && text.slice(0, problem.offset).split('\n').length, text).toBe(line);
  }
});

test('the language follows the name, then the content', () => {
  expect(detectLanguage('app.yml', '{}')).toBe('yaml');
  const texts = ['\ufeff{"a":1}', '# c\na: 1', 'key "" {}', 'a.b=1', 'http://db', 'YQ==', '[section]'];
  expect(texts.map((text) => detectLanguage('key', text))).toEqual(['json', 'yaml', 'hcl', 'properties', 'text', 'text', 'text']);
});

test('a diff of large values collapses equal lines and survives a full rewrite', () => {
  const before = Array.from({ length: 50_000 }, (_, i) => `line ${i}\n`).join('');
  const small = compare(before, before.replace('line 700\n', 'line 700\r\n'));
  expect(small).toHaveLength(10);
  expect(small[5]).toEqual({ kind: 'added', text: 'line 700\r\n', after: 701 });
  expect(compare(before, before.toUpperCase()).length).toBe(100_000);
});
