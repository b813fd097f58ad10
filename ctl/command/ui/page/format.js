// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// Numbers and times for people. Times are in the browser's zone.

/** @param {number} n */
export const number = (n) => n.toLocaleString('en');

/**
 * @param {number} n
 * @param {string} noun
 */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;

/** @param {number} time in milliseconds */
export const today = (time) => new Date(time).toDateString() === new Date().toDateString();

/** @param {number} time */
export const day = (time) => new Date(time).toLocaleDateString('en', {month: 'short', day: 'numeric'});

/**
 * Returns a time of day, with the date unless it is today's.
 * @param {number} time
 * @param {number} [step] the distance to times that must look different
 */
export function clock(time, step = 1000) {
  const fraction = step < 1000 ? `.${String(time % 1000).padStart(3, '0')}` : '';
  return `${today(time) ? '' : `${day(time)} `}${new Date(time).toLocaleTimeString('en-GB')}${fraction}`;
}

/** @param {string} message of the server, whose times are in UTC */
export const localTimes = (message) => message.replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g, (time) => clock(Date.parse(time)));

/** @param {import('./api.js').Row} row */
export const timeOf = (row) => (row.time ? (row.approximate ? '~' : '') + clock(row.time) : 'unknown');

/**
 * @param {import('./api.js').Timeline} timeline
 * @param {import('./choice.js').Period} period
 */
export function periodText({axis, step}, {from, to}) {
  if (axis === 'time') return `${clock(from, step)} – ${clock(to, step)}`;
  return to - from === 1 ? `revision ${from}` : `revisions ${from} – ${to - 1}`;
}

/** @param {import('./api.js').Timeline} timeline */
export function stepText({axis, step}) {
  if (axis === 'revision') return count(step, 'revision');
  /** @type {[number, string][]} */
  const units = [[86400000, 'day'], [3600000, 'hour'], [60000, 'minute'], [1000, 'second']];
  const [size, unit] = units.find(([size]) => size <= step) ?? [];
  return size && unit ? count(step / size, unit) : `${step} ms`;
}
