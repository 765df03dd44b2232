// Flags have 64 bits, which a JavaScript number rounds, so the UI holds them as decimal strings.
// The patterns cannot match inside a JSON string, where quotes are escaped.

export function parseWithFlags<T>(json: string) {
  return JSON.parse(json.replace(/([{,]\s*"flags"\s*:\s*)(\d[\d.e+-]*)/gi, '$1"$2"')) as T;
}

export const stringifyWithFlags = (value: unknown, indent?: string) =>
  JSON.stringify(value, null, indent).replace(/([{,]\s*"flags":\s*)"0*(\d+)"/gi, '$1$2');

export const maxFlags = 2n ** 64n - 1n;
export const validFlags = (flags: string) => /^\d+$/.test(flags) && BigInt(flags) <= maxFlags;
