export type Language = 'json' | 'yaml' | 'hcl' | 'properties' | 'text';

const byName: [Language, RegExp][] = [
  ['json', /\.json$/i],
  ['yaml', /\.ya?ml$/i],
  ['hcl', /\.(hcl|nomad|tfvars)$/i],
  ['properties', /\.(properties|env|ini)$/i],
  ['text', /\.(txt|md|pem|xml|toml|sh|c?tm?pl)$/i],
];

const byContent: [Language, RegExp][] = [
  ['json', /^(\{\s*["}]|\[\s*["{[\]\d-])/],
  ['yaml', /^(---|-|[\w.-]+:)(\s|$)/],
  ['hcl', /^[\w.-]+(( +"[^"\n]*")* *\{| += +["[{])/],
  ['properties', /^[\w.-]+ *= *[^=\s]/],
];

/** Guesses the language from the name's extension, or else from the first line that is not a comment. */
export function detectLanguage(name: string, text: string): Language {
  const start = text
    .slice(0, 4096)
    .trimStart()
    .replace(/^(#|\/\/).*/gm, '')
    .trimStart();
  return (
    (byName.find(([, pattern]) => pattern.test(name)) ?? byContent.find(([, pattern]) => pattern.test(start)))?.[0] ?? 'text'
  );
}
