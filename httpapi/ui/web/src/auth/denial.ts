export const anonymousID = '00000000-0000-0000-0000-000000000002';

const denial = /(?:AccessorID '([^']+)'|anonymous token) lacks permission '(\w+):(\w+)'(?: on ("(?:[^"\\]|\\.)*"))?/;

function unquote(quoted: string) {
  try {
    return JSON.parse(quoted) as string;
  } catch {
    return quoted.slice(1, -1); // Go has escapes that JSON lacks
  }
}

/** Extracts the token and permission from a "Permission denied" error. */
export function parseDenial(message: string) {
  const [, accessor = anonymousID, resource, access, name = '""'] = denial.exec(message) ?? [];
  return resource && access ? { accessor, resource, access, name: unquote(name) } : undefined;
}
