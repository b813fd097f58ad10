// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The user's choice lives in the URL's fragment, so that Back and a reload of the page work. Its names are those of
// the query of api/view, apart from those for the open change.

/** @typedef {{from: number, to: number}} Period `to` is not in it. */
/** @typedef {{revision: number, namespace: string, object: string}} Write */

export const current = () => new URLSearchParams(location.hash.slice(1));

/** @returns {Period | null} */
export function period() {
  const choice = current();
  return choice.has('to') ? {from: Number(choice.get('from')), to: Number(choice.get('to'))} : null;
}

/**
 * Changes a part of the choice, and goes to the first page, and closes the change. An empty value is removed.
 * @param {Record<string, string | number>} changes
 */
export function choose(changes) {
  location.hash = changed({page: '', ...noChange, ...changes});
}

/** @param {Record<string, string | number>} changes */
function changed(changes) {
  const choice = current();
  for (const [name, value] of Object.entries(changes)) {
    if (value === '') choice.delete(name);
    else choice.set(name, String(value));
  }
  return choice.toString();
}

const noChange = {change: '', in: '', object: ''};

/** @returns {Write | null} */
export function openChange() {
  const choice = current();
  if (!choice.has('change')) return null;
  return {revision: Number(choice.get('change')), namespace: choice.get('in') ?? '', object: choice.get('object') ?? ''};
}

/**
 * Notes the open change in the URL. The view stays as it is, and Back does not step through each row that was opened.
 * @param {Write | null} write
 */
export function noteChange(write) {
  const changes = write ? {change: write.revision, in: write.namespace, object: write.object} : noChange;
  history.replaceState(null, '', `#${changed(changes)}`);
}

export const noPeriod = {from: '', to: '', incident: ''};
export const noZoom = {start: '', end: ''};

/**
 * Changes what the timeline shows. The open change stays.
 * @param {{start: string | number, end: string | number}} window
 */
export function zoom(window) {
  location.hash = changed({page: '', ...window});
}

/** @type {Period | null} */
let ofIncidents = null;

/** @param {import('./api.js').View} view */
export function noteIncidents({selected, timeline: {step}}) {
  const bars = {from: Math.floor(selected.from / step) * step, to: Math.ceil(selected.to / step) * step};
  ofIncidents = selected.to ? bars : null;
}

/** Returns the period, or the bars of the selected incidents. */
export const selection = () => period() ?? ofIncidents;

export function zoomToSelection() {
  const chosen = selection();
  if (chosen) zoom({start: chosen.from, end: chosen.to});
}
