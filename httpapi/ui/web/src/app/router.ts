import { signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { restoreScroll, saveScroll, startScrollRestoration } from './scroll';
import { sections } from './sections';
import { settings, uiBase } from './settings';

/** A parsed URL of the form [DATACENTER/]SECTION[/PATH...]. */
export interface Route {
  dc: string;
  section: string;
  /** Decoded segments. A trailing slash gives an empty last one. */
  path: string[];
  query: URLSearchParams;
}

function decode(segment: string) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

function parse(): Route {
  const path = location.pathname.slice(uiBase.length).split('/').map(decode);
  const omitsDatacenter = path[0] !== settings.Datacenter && sections.some(({ name }) => name === path[0]);
  const dc = (omitsDatacenter ? '' : path.shift()) || settings.Datacenter;
  return { dc, section: path.shift() || 'services', path, query: new URLSearchParams(location.search) };
}

export const route = signal(parse());

export const hrefIn = (dc: string, ...segments: string[]) => uiBase + [dc, ...segments].map(encodeURIComponent).join('/');

/** Returns the URL of a page in the current datacenter. */
export const href = (...segments: string[]) => hrefIn(route.peek().dc, ...segments);

let currentURL = location.href;

/** Shows another page without asking about unsaved changes. */
export function navigate(url: string, { replace = false } = {}) {
  if (!replace) saveScroll();
  if (replace) history.replaceState(history.state, '', url);
  else history.pushState(null, '', url);
  currentURL = location.href;
  route.value = parse();
  if (replace) return;
  scrollTo(0, 0);
  document.getElementById('main')?.focus({ preventScroll: true });
}

/** Keeps a search or filter in the URL, so that it can be bookmarked. Another selection starts at its first page. */
export function useQueryParam(name: string): [string, (value: string) => void] {
  const set = (value: string) => {
    const url = new URL(location.href);
    url.searchParams.delete('page');
    if (value) url.searchParams.set(name, value);
    else url.searchParams.delete(name);
    navigate(url.href, { replace: true });
  };
  return [route.value.query.get(name) ?? '', set];
}

let unsavedForms = 0;

/** Asks before the user leaves the page while `unsaved` is true. */
export function useUnsavedGuard(unsaved: boolean) {
  useLayoutEffect(() => {
    if (!unsaved) return;
    unsavedForms++;
    return () => void unsavedForms--;
  }, [unsaved]);
}

/** Reports whether the page has unsaved changes or an open dialog. */
export const hasInput = () => unsavedForms > 0 || document.querySelector('main dialog[open]') !== null;

export const mayLeave = () => unsavedForms === 0 || confirm('Discard unsaved changes?');

function followLink(event: MouseEvent) {
  const link = event.target instanceof Element ? event.target.closest('a') : null;
  if (!link || event.defaultPrevented || event.button || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  const url = link.getAttribute('href');
  if (!url?.startsWith(uiBase) || link.hasAttribute('target') || link.hasAttribute('download')) return;
  event.preventDefault();
  if (mayLeave()) navigate(url);
}

export function startRouter() {
  // Browsers resolve the icon's relative URL again after each navigation.
  const icon = document.querySelector<HTMLLinkElement>('link[rel=icon]');
  icon?.setAttribute('href', icon.href);
  document.addEventListener('click', followLink);
  startScrollRestoration();
  addEventListener('popstate', () => {
    if (!mayLeave()) return history.pushState(null, '', currentURL);
    navigate(location.href, { replace: true });
    restoreScroll();
  });
  addEventListener('beforeunload', (event) => {
    if (unsavedForms > 0) event.preventDefault();
  });
}
