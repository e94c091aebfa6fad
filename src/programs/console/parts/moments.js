/** Reads the times that users type. They are local unless they name a zone. */

/** @type {Record<string, number>} The units of an age, in seconds. */
const UNITS = { ms: 0.001, s: 1, m: 60, h: 3600, d: 86400 };
const AGE_PART = /(\d+(?:\.\d+)?)(ms|[smhd])/g;

/**
 * @param {string} text An age such as 10m or -1h30m, a date with or without a time, or the latest such time of a day.
 * @param {number} [start] The beginning of the period that this time ends. A time of a day is not taken to be before it.
 * @returns {number} Seconds since 1970; NaN if it is none of these.
 */
export function secondsOf(text, start = -Infinity) {
  const now = Date.now() / 1000;
  if (text !== '-' && ['', '-'].includes(text.replace(AGE_PART, '')) && !text.includes('-', 1)) {
    return [...text.matchAll(AGE_PART)].reduce((time, [, count, unit]) => time - Number(count) * UNITS[unit], now);
  }

  // Browsers take 01.12.2026 for January 12.
  const [, first, second] = (/(?:^|\s)(\d\d?)[./-] ?(\d\d?)(?![\d:])/.exec(text) ?? []).map(Number);
  if (first <= 12 && second <= 12 && first !== second) {
    throw new Error(`“${text}” is ambiguous: write the date as year-month-day.`);
  }

  if (/^\d\d?:/.test(text)) {
    const [yesterday, today] = [-1, 0].map((days) => {
      const day = new Date();
      day.setDate(day.getDate() + days);
      return Date.parse(`${day.toDateString()} ${text}`) / 1000;
    });
    return today > now && yesterday >= start ? yesterday : today;
  }

  // Browsers take a date in this form for UTC, unless it has a time.
  if (/^\d{4}-\d\d-\d\d$/.test(text)) {
    return Date.parse(`${text}T00:00`) / 1000;
  }

  // Browsers also take almost any text with a number for a year or a month, so a date must have three parts, and a full year.
  const isDate = /\b\d{4}\b/.test(text) && (text.match(/\w+/g) ?? []).length >= 3;
  return isDate ? Date.parse(text) / 1000 : NaN;
}
