import { APIError, toAPIError } from '../../api/client';
import type { Header, Intention, Permission } from './intentions';

// The servers name the fields of the destination's config entry, which the user of the form has never seen.

const quoted = String.raw`"(?:[^"\\]|\\.)*"`;
const permissionField = /Sources\[\d+\]\.Permissions\[(\d+)\](?:\.HTTP)?(?:\.Header\[(\d+)\])?(?:\.(\w+))? (.*)/s;
const literalDeny = new RegExp(`the deny for ${quoted} with (\\w+) (${quoted})(?: of header ${quoted})? (.*)`, 's');
const sourceField = /Sources\[\d+\]\.(Name|Description|Permissions):? (.*)/s;
const destinationField = /(?:^|: )Name: (.*)/s;

const sourceTerms: Record<string, string> = { Name: 'Source service', Description: 'Description', Permissions: 'L7 permissions' };
const pathTerms: Record<string, string> = { PathPrefix: 'prefix', PathExact: 'exact path', PathRegex: 'regular expression' };

function describeField(header: string | undefined, field = '') {
  if (header !== undefined) return `the ${field === 'Regex' ? 'value' : 'name'} of header ${Number(header) + 1}`;
  return field.startsWith('Path') ? 'the path' : field;
}

function describePermission(message: string) {
  const [, index, header, field, problem] = permissionField.exec(message) ?? [];
  if (!problem) return undefined;
  const text =
    problem === 'should not be empty'
      ? 'the path is needed, unless you choose a method or a header'
      : `${describeField(header, field)} ${problem}`;
  return `Permission ${Number(index) + 1}: ${text.trim()}`;
}

/** This refusal quotes the deny's value instead of giving its position, and its advice is in HCL. */
function describeLiteralDeny(message: string, permissions: Permission[]) {
  const [, field, value, problem] = literalDeny.exec(message) ?? [];
  if (!field || !problem) return undefined;
  const hasValue = (criteria: Permission['HTTP'] | Header) => JSON.stringify(Reflect.get(criteria ?? {}, field)) === value;
  const advice = problem
    .replace(/\b(Path(?:Prefix|Exact|Regex))( =)?/g, (_, name: string, set) => (set ? 'the ' : '') + pathTerms[name])
    .replaceAll('\\\\', '\\');
  for (const [i, { Action, HTTP }] of permissions.entries()) {
    if (Action !== 'deny') continue;
    if (hasValue(HTTP)) return `Permission ${i + 1}: the path ${value} ${advice}`;
    const header = HTTP?.Header?.findIndex(hasValue) ?? -1;
    if (header >= 0) return `Permission ${i + 1}: the value of header ${header + 1} ${value} ${advice}`;
  }
}

function describeService(message: string) {
  const [, field = '', problem] = sourceField.exec(message) ?? [];
  if (problem) return `${sourceTerms[field]}: ${problem}`;
  const [, cause] = destinationField.exec(message) ?? [];
  return cause && `Destination service: ${cause}`;
}

/** Rewrites a refusal that names a field of the config entry in the words of the form. */
export function inFormTerms(failure: unknown, { Permissions = [] }: Intention) {
  const error = toAPIError(failure);
  const { status, message } = error;
  const text = describePermission(message) ?? describeLiteralDeny(message, Permissions) ?? describeService(message);
  return text ? new APIError(status, text) : error;
}

/** Matches the errors of inFormTerms about a field, such as "the path". */
export const refusalOf = (permission: number, field: string) => new RegExp(`^Permission ${permission}: ${field} `);
