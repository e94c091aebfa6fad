import { fill, h } from './dom.js';

/**
 * A table that changes in place, so that the focus and what is selected stay.
 *
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: T) => import('./dom.js').Child | import('./dom.js').Child[]} cell
 * @property {(row: T) => string} [state] For cells that are not text: they are made anew when this changes.
 * @property {(row: T) => boolean} [isNeeded] The column is hidden unless this holds for a row.
 * @property {boolean} [isNumber]
 * @property {boolean} [isHeading] What the row is about.
 */

/** @template T */
export class LiveTable {
  /**
   * @param {string} caption Empty where the heading of the page says it.
   * @param {Column<T>[]} columns
   * @param {(row: T) => string} keyOf
   */
  constructor(caption, columns, keyOf) {
    this.columns = columns;
    this.keyOf = keyOf;
    /** @type {Map<string, { row: HTMLTableRowElement, states: string[] }>} */
    this.rows = new Map();
    this.body = h('tbody');
    this.element = h(
      'div',
      { class: 'table cards' },
      h(
        'table',
        {},
        caption !== '' && h('caption', {}, caption),
        h(
          'thead',
          {},
          h('tr', {}, ...columns.map((column) => h('th', { scope: 'col', class: column.isNumber && 'number' }, column.title))),
        ),
        this.body,
      ),
    );
  }

  /** @param {T[]} list In the order in which it is to be shown. */
  update(list) {
    this.body.classList.add('known');
    const keys = new Set(list.map(this.keyOf));
    for (const [key, { row }] of this.rows) {
      if (!keys.has(key)) {
        row.remove();
        this.rows.delete(key);
      }
    }

    list.forEach((item, position) => {
      const { row, states } = this.rowOf(this.keyOf(item));
      if (this.body.children[position] !== row) {
        this.body.insertBefore(row, this.body.children[position] ?? null);
      }

      this.columns.forEach((column, index) => {
        const content = column.state ? null : column.cell(item);
        const state = column.state ? column.state(item) : String(content ?? '');
        if (states[index] !== state) {
          states[index] = state;
          fill(row.children[index], column.state ? column.cell(item) : content);
        }
      });
    });
    this.columns.forEach(({ isNeeded }, index) => {
      if (isNeeded) {
        const isHidden = !list.some(isNeeded);
        this.element.querySelectorAll('tr').forEach((row) => row.children[index].toggleAttribute('hidden', isHidden));
      }
    });
  }

  /** @param {string} key */
  rowOf(key) {
    let known = this.rows.get(key);
    if (!known) {
      const row = h(
        'tr',
        {},
        ...this.columns.map((column) =>
          column.isHeading
            ? h('th', { scope: 'row' })
            : h('td', { class: column.isNumber && 'number', 'data-title': column.title }),
        ),
      );
      known = { row, states: [] };
      this.rows.set(key, known);
    }

    return known;
  }
}
