// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The list of incidents beside the timeline.

import {choose, current, noPeriod} from './choice.js';
import {byId, element} from './dom.js';
import {clock, count} from './format.js';

const rows = byId('incident-rows');

/** @param {import('./api.js').View} view */
export function showIncidents({incidents, olderIncidents}) {
  const focused = [...rows.children].findIndex((row) => row === document.activeElement);
  const made = incidents.map(rowElement);
  rows.replaceChildren(...made);
  // Tab stops at one row only.
  const stop = made[focused] ?? made[incidents.findIndex((incident) => incident.selected)] ?? made[0];
  if (stop) stop.tabIndex = 0;
  if (focused >= 0) stop?.focus();
  else if (stop?.ariaPressed === 'true') rows.parentElement?.scrollTo(0, stop.offsetTop - stop.offsetHeight);

  byId('more-incidents').hidden = incidents.length > 0 && olderIncidents === 0;
  byId('more-incidents').textContent = olderIncidents > 0
    ? `Zoom in to see ${count(olderIncidents, 'older incident')}.`
    : 'No incidents were found in this part of the history.';
}

/** @param {import('./api.js').IncidentRow} incident */
function rowElement({id, time, namespaces, by, what, selected}) {
  const about = [by, namespaces && `in ${namespaces}`, `ID ${id}`].filter(Boolean).join(' · ');
  const made = element('button', 'incident', element('span', 'quiet', time ? clock(time) : '-'),
    element('span', 'what', what), element('span', 'quiet about', about));
  made.tabIndex = -1;
  made.ariaPressed = String(selected);
  made.onclick = (event) => select(String(id), event.ctrlKey || event.metaKey || event.shiftKey);
  return made;
}

/**
 * @param {string} id
 * @param {boolean} toggles the incident, and keeps the others
 */
function select(id, toggles) {
  const ids = new Set(toggles ? current().get('incident')?.split(' ') : []);
  if (!ids.delete(id)) ids.add(id);
  choose({...noPeriod, incident: [...ids].join(' ')});
}

/** @param {KeyboardEvent} event */
rows.onkeydown = (event) => {
  const row = /** @type {HTMLElement} */ (event.target);
  /** @type {Record<string, Element | null>} */
  const targets = {ArrowDown: row.nextElementSibling, ArrowUp: row.previousElementSibling};
  if (!(event.key in targets)) return;
  event.preventDefault();
  const next = /** @type {HTMLElement | null} */ (targets[event.key]);
  next?.focus();
  next?.click();
};
