/** The server was started with `--console=read-only`: nothing on the page writes. */
export const isReadOnly = document.querySelector('meta[name=console-mode]')?.getAttribute('content') === 'read-only';
