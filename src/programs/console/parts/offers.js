import { exportButton } from './export.js';
import { moveButtons } from './rename.js';
import { mayChange, mayChangeAny, mayRead, under } from './rights.js';

/** The actions that the page of a key and that of a folder share, as far as the caller may use them. */

/** @type {(...parameters: Parameters<typeof exportButton>) => HTMLElement | false} */
export const offerExport = (title, prefix, ...rest) => mayRead(under(prefix)) && exportButton(title, prefix, ...rest);

/** @type {(...parameters: Parameters<typeof moveButtons>) => (HTMLElement | false)[]} */
export function offerMoves(from, place) {
  const source = place.isFolder ? under(from) : { key: from };
  const [copy, rename] = moveButtons(from, place);
  return [mayRead(source) && mayChangeAny() && copy, mayChange(source) && rename];
}
