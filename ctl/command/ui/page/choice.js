// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The user's choice lives in the URL's fragment, so that Back and a reload of the page work. Its names are those of
// the query of api/view.

/** @typedef {{from: number, to: number}} Period `to` is not in it. */

export const current = () => new URLSearchParams(location.hash.slice(1));

/** @returns {Period | null} */
export function period() {
  const choice = current();
  return choice.has('to') ? {from: Number(choice.get('from')), to: Number(choice.get('to'))} : null;
}

/**
 * Changes a part of the choice, and goes to the first page. An empty value is removed.
 * @param {Record<string, string | number>} changes
 */
export function choose(changes) {
  const choice = current();
  for (const [name, value] of Object.entries({page: '', ...changes})) {
    if (value === '') choice.delete(name);
    else choice.set(name, String(value));
  }
  location.hash = choice.toString();
}

export const noPeriod = {from: '', to: ''};
export const noZoom = {start: '', end: ''};

export function zoomToPeriod() {
  const chosen = period();
  if (chosen) choose({start: chosen.from, end: chosen.to});
}
