import { mode, session } from './api.js';

/** The host was started with `--console=read-only` or `--read-only`: nothing on the page writes. */
export const isReadOnly = mode === 'read-only';

/** Whether to offer the changes that only root may make. */
export const mayAdminister = () => session.isRoot && !isReadOnly;
