const isEmpty = (value: unknown) => !value || (typeof value === 'object' && Object.keys(value).length === 0);

/** Sorts the fields of objects, and drops the empty ones, which the servers may omit or add. */
function normalize(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(normalize);
  if (!value || typeof value !== 'object') return value;
  const fields = Object.entries(value).map(([name, field]) => [name, normalize(field)] as const);
  return Object.fromEntries(fields.filter(([, field]) => !isEmpty(field)).sort(([a], [b]) => (a < b ? -1 : 1)));
}

const encode = (object: object) => JSON.stringify(normalize({ ...object, Hash: 0, CreateIndex: 0, ModifyIndex: 0 }));

/**
 * Reports whether two objects differ only in their version and in empty fields. A stored object that equals the form's is no conflict:
 * the response to an earlier save was lost, or someone else made the same change.
 */
export const sameFields = (a: object, b: object) => encode(a) === encode(b);
