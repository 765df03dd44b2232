import { APIError, toAPIError } from '../../api/client';

const permissionPath = /Sources\[\d+\]\.Permissions\[(\d+)\](?:\.HTTP)?(?:\.Header\[(\d+)\])?(?:\.(\w+))? (.*)/s;

function describeField(header: string | undefined, field = '') {
  if (header !== undefined) return `the ${field === 'Regex' ? 'value' : 'name'} of header ${Number(header) + 1}`;
  return field.startsWith('Path') ? 'the path' : field;
}

/** Rewrites a refusal that names a field of the config entry in the words of the form. */
export function inFormTerms(failure: unknown) {
  const error = toAPIError(failure);
  const [, index, header, field, problem] = permissionPath.exec(error.message) ?? [];
  if (!problem) return error;
  const text =
    problem === 'should not be empty'
      ? 'the path is needed, unless you choose a method or a header'
      : `${describeField(header, field)} ${problem}`;
  return new APIError(error.status, `Permission ${Number(index) + 1}: ${text.trim()}`);
}

/** Matches the errors of inFormTerms about a field, such as "the path". */
export const refusalOf = (permission: number, field: string) => new RegExp(`^Permission ${permission}: ${field} `);
