export const fromBase64 = (value: string) => Uint8Array.from(atob(value), (c) => c.charCodeAt(0));
export const toBase64 = (bytes: Uint8Array) => btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(''));
export const sizeOf = (value: string) => atob(value).length;

/** Returns padded base64 without whitespace, or undefined if the input is not base64. */
export function normalizeBase64(value: string) {
  try {
    return btoa(atob(value));
  } catch {
    return undefined;
  }
}

/** Decodes a base64 value, keeping a byte order mark. A binary value gives undefined. */
export function decodeText(value: string) {
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(fromBase64(value));
    return text.includes('\0') ? undefined : text;
  } catch {
    return undefined;
  }
}

export const encodeText = (text: string) => toBase64(new TextEncoder().encode(text));

export function describeEncoding(text: string | undefined) {
  if (text === undefined) return 'Binary';
  const endings = [...new Set(text.match(/\r\n|\r|\n/g))].map((ending) => ending.replace('\r', 'CR').replace('\n', 'LF')).sort();
  return (text.startsWith('\uFEFF') ? 'UTF-8 with BOM' : 'UTF-8') + (endings.length ? `, ${endings.join(' and ')}` : '');
}

const hexPreviewBytes = 512;

export function hexPreview(value: string) {
  const bytes = fromBase64(value);
  const lines = [];
  for (let offset = 0; offset < Math.min(bytes.length, hexPreviewBytes); offset += 16) {
    const row = [...bytes.subarray(offset, offset + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const ascii = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    lines.push(`${offset.toString(16).padStart(4, '0')}  ${hex.padEnd(47)}  ${ascii}`);
  }
  if (bytes.length > hexPreviewBytes) lines.push(`… ${(bytes.length - hexPreviewBytes).toLocaleString()} more bytes`);
  return lines.join('\n');
}
