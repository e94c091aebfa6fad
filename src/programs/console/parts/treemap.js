/** @typedef {{ x: number, y: number, width: number, height: number }} Box */

/**
 * Divides a box in proportion to some sizes. It fills strips along the shorter side, and ends a strip when one more tile would
 * make its tiles less square (a squarified treemap).
 *
 * @param {number[]} sizes Positive; the tiles are squarest if the largest come first.
 * @param {Box} box
 * @returns {Box[]} In the order of the sizes.
 */
export function divide(sizes, { x, y, width, height }) {
  const scale = (width * height) / sum(sizes);
  const areas = sizes.map((size) => size * scale);
  const tiles = [];
  while (areas.length > 0) {
    const isColumn = width >= height;
    const side = Math.min(width, height);
    let count = 1;
    while (count < areas.length && worstRatio(areas.slice(0, count + 1), side) <= worstRatio(areas.slice(0, count), side)) {
      count++;
    }

    const strip = areas.splice(0, count);
    const thickness = sum(strip) / side;
    let offset = 0;
    for (const area of strip) {
      const length = area / thickness;
      tiles.push(
        isColumn
          ? { x, y: y + offset, width: thickness, height: length }
          : { x: x + offset, y, width: length, height: thickness },
      );
      offset += length;
    }

    if (isColumn) {
      x += thickness;
      width -= thickness;
    } else {
      y += thickness;
      height -= thickness;
    }
  }

  return tiles;
}

/** @param {number[]} numbers */
export const sum = (numbers) => numbers.reduce((total, each) => total + each, 0);

/**
 * @param {number[]} areas
 * @param {number} side
 */
function worstRatio(areas, side) {
  const square = (sum(areas) / side) ** 2;
  return Math.max(square / Math.min(...areas), Math.max(...areas) / square);
}
