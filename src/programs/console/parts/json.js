/**
 * JSON whose numbers stay as they are written: those that a JavaScript number does not hold are kept as text.
 *
 * @param {string} text
 * @returns {any} Undefined if it is no JSON.
 */
export function parseJson(text) {
  const { rawJSON } = /** @type {any} */ (JSON);
  const keep = (/** @type {string} */ _, /** @type {any} */ value, /** @type {{ source?: string }} */ context) =>
    typeof value === 'number' && rawJSON && context?.source && String(value) !== context.source ? rawJSON(context.source) : value;
  try {
    return JSON.parse(text, /** @type {(name: string, value: any) => any} */ (keep));
  } catch {
    return undefined;
  }
}

/** @param {any} value Whether it is such a number. */
export const isRawNumber = (value) => /** @type {any} */ (JSON).isRawJSON?.(value) ?? false;

/**
 * @param {string} text
 * @returns {string} With a line for each member; what is no JSON as it is.
 */
export function formatJson(text) {
  const value = parseJson(text);
  return value === undefined ? text : JSON.stringify(value, null, 2);
}
