/** Makes "/" focus the page's search field, unless the user is typing. */
export function startShortcuts() {
  document.addEventListener('keydown', (event) => {
    if (event.key !== '/' || event.ctrlKey || event.metaKey || event.altKey) return;
    const [target] = event.composedPath(); // sees into shadow roots
    if (target instanceof HTMLElement && (target.isContentEditable || target.closest('input, textarea, dialog'))) return;
    const search = document.querySelector<HTMLInputElement>('main input[type=search]');
    if (!search) return;
    event.preventDefault();
    search.focus();
    search.select();
  });
}
