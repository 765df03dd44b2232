import { sameFields } from '../../api/sameFields';
import type { Permission } from './intentions';

type Criteria = NonNullable<Permission['HTTP']>;

/** Returns text with which every path that matches must start. */
function leadingText({ PathPrefix, PathExact, PathRegex }: Criteria) {
  const literal = PathRegex?.includes('|') ? '' : /^\^?([\w/-]*)(?![*?{])/.exec(PathRegex ?? '')?.[1];
  return PathPrefix || PathExact || literal || '/';
}

function coversPath(wide: Criteria, narrow: Criteria) {
  if (wide.PathExact) return wide.PathExact === narrow.PathExact;
  if (wide.PathRegex) return wide.PathRegex === narrow.PathRegex;
  return leadingText(narrow).startsWith(wide.PathPrefix ?? '');
}

/** Reports whether every request that matches `narrow` also matches `wide`. In doubt, it reports false. */
function covers({ HTTP: wide = {}, JWT }: Permission, { HTTP: narrow = {} }: Permission) {
  const { Methods: methods = [], Header: headers = [] } = wide;
  const coversMethods = !methods.length || (!!narrow.Methods?.length && narrow.Methods.every((m) => methods.includes(m)));
  const coversHeaders = headers.every((header) => narrow.Header?.some((other) => sameFields(header, other)));
  return !JWT && coversPath(wide, narrow) && coversMethods && coversHeaders;
}

const everyRequest: Permission = { Action: 'deny' };

/** Returns the index of the first allow that leaves no request to the deny at `index`, or -1. */
function findCoveringAllow(permissions: Permission[], index: number) {
  const deny = permissions[index];
  if (deny?.Action !== 'deny') return -1;
  return permissions.slice(0, index).findIndex((earlier) => earlier.Action === 'allow' && covers(earlier, deny));
}

/**
 * Reports whether a deny may move above the `passed` permissions. A stored deny keeps its meaning. So does a deny of every request,
 * which is a usual last line and would end all traffic. No deny passes a narrower allow, which the user put first as an exception.
 */
function mayMove(deny: Permission, passed: Permission[], stored: Permission[]) {
  const isException = (earlier: Permission) => earlier.Action === 'allow' && covers(deny, earlier) && !covers(earlier, deny);
  return !stored.includes(deny) && !covers(deny, everyRequest) && !passed.some(isException);
}

/** Moves each new or changed deny above the first allow that covers it entirely. */
export function raiseDenies(permissions: Permission[], stored: Permission[]) {
  return permissions.reduce((list, permission, index) => {
    const above = findCoveringAllow(list, index);
    if (above < 0 || !mayMove(permission, list.slice(above, index), stored)) return list;
    return list.toSpliced(index, 1).toSpliced(above, 0, permission);
  }, permissions);
}

/** Says what becomes of the permission at `index`, if it is a deny that no request reaches. */
export function describeOrder(permissions: Permission[], index: number, stored: Permission[]) {
  const above = findCoveringAllow(permissions, index);
  if (above < 0) return undefined;
  const cause = `Permission ${above + 1} allows all of these requests first`;
  return mayMove(permissions[index]!, permissions.slice(above, index), stored)
    ? `${cause}, so saving moves this deny above it.`
    : `${cause}, so this deny is never reached.`;
}
