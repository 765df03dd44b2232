import { jsonLanguage } from '@codemirror/lang-json';
import { parseAllDocuments } from 'yaml';
import { checkHCL } from './hcl';
import type { Language } from './language';
import { Problem } from './Problem';

function checkJSON(text: string) {
  try {
    JSON.parse(text);
  } catch (error) {
    // Browsers do not report a position for every error.
    const cursor = jsonLanguage.parser.parse(text).cursor();
    while (!cursor.type.isError && cursor.next());
    throw new Problem(cursor.from, (error as Error).message.replace(/( in JSON)? at (position|line) .*|, (\.\.\.)?".*/s, ''));
  }
}

// The duplicate key check takes quadratic time.
const maxUniqueKeysLength = 64 << 10;

function checkYAML(text: string) {
  const documents = parseAllDocuments(text, { prettyErrors: false, uniqueKeys: text.length <= maxUniqueKeysLength });
  const [error] = documents.flatMap((document) => document.errors);
  if (error) throw new Problem(error.pos[0], error.message);
}

/** A malformed Unicode escape is the only error in a Java properties file. */
function checkProperties(text: string) {
  for (const match of text.matchAll(/^[ \t]*[#!].*|\\\n[ \t]*[#!]|\\(u[\da-fA-F]{4}|.)/gm)) {
    if (match[1] === 'u') throw new Problem(match.index, 'Expected four hexadecimal digits after \\u');
  }
}

const checks = { json: checkJSON, yaml: checkYAML, hcl: checkHCL, properties: checkProperties };

/** Returns the first syntax error. Blank text has none. */
export function validate(language: Language, text: string) {
  if (language === 'text' || !text.trim()) return;
  try {
    checks[language === 'hcl' && /^\s*\{/.test(text) ? 'json' : language](text); // HCL 1 also accepts JSON
  } catch (error) {
    return error instanceof Problem ? error : new Problem(0, `Cannot check the syntax: ${String(error)}`);
  }
}
