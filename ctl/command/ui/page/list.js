// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The list of changes, one page at a time.

import {cancel} from './api.js';
import {showChange} from './change.js';
import {choose, current, noPeriod, noteChange, openChange, period, selection} from './choice.js';
import {byId, control, element} from './dom.js';
import {count, number, periodText, timeOf, today} from './format.js';
import {showSelection} from './undo.js';

const rows = byId('rows');

/** @param {import('./api.js').View} view */
export function showList(view) {
  const chosen = period();
  byId('count').textContent = count(view.total, 'change');
  byId('period').textContent = [
    view.deletions > 0 && `with ${count(view.deletions, 'deletion')}`,
    chosen && periodText(view.timeline, chosen),
    selection() ? 'oldest first' : 'newest first',
  ].filter(Boolean).join(' · ');
  byId('clear').hidden = !chosen && !current().has('incident');
  byId('unhide').hidden = view.hidden === 0;
  byId('unhide').textContent = `Show ${count(view.hidden, 'hidden write')} of controllers`;

  rows.replaceChildren(...view.rows.map((row) => rowElement(row, view.timeline)));
  rows.firstElementChild?.setAttribute('tabindex', '0');
  rows.parentElement?.classList.toggle('dated', view.rows.some((row) => row.time && !today(row.time)));
  byId('scroll').scrollTop = 0;
  showOpenChange(view);
  byId('empty').hidden = view.total > 0;
  byId('empty').textContent = whyEmpty(view);

  byId('position').textContent = `Page ${number(view.page + 1)} of ${number(view.pages)}`;
  for (const [id, page] of Object.entries({first: 0, previous: view.page - 1, next: view.page + 1, last: view.pages - 1})) {
    control(id).disabled = page === view.page || page < 0 || page >= view.pages;
    control(id).onclick = () => choose({page});
  }
}

/**
 * Shows the change that the URL names. Newer writes may have pushed its row to another page.
 * @param {import('./api.js').View} view
 */
function showOpenChange(view) {
  const open = openChange();
  if (!open) return hideChange();
  const index = view.rows.findIndex((row) => row.revision === open.revision && row.namespace === open.namespace && row.object === open.object);
  showChange(open, view.timeline);
  if (index >= 0) markRow(rows.children[index]);
}

/** @param {Element} chosen */
function markRow(chosen) {
  // Tab stops at one row only.
  for (const row of rows.children) {
    row.setAttribute('tabindex', row === chosen ? '0' : '-1');
    row.ariaCurrent = row === chosen ? 'true' : null;
  }
  chosen.scrollIntoView({block: 'nearest'});
}

/** @param {import('./api.js').View} view */
function whyEmpty({known, hidden}) {
  if (known === 0) return 'No writes were found in the history. Check the --namespace, --since and --prefix that you passed to the command.';
  if (hidden > 0) return 'Only writes of controllers match, and they are hidden.';
  return `No change matches. Try a longer period or fewer filters.${current().has('routine') ? '' : ' Events and Leases are hidden.'}`;
}

/**
 * @param {import('./api.js').Row} row
 * @param {import('./api.js').Timeline} timeline
 */
function rowElement(row, timeline) {
  /** @param {string} text which the column may cut */
  const cell = (text) => Object.assign(element('td', '', text), {title: text});
  const made = element('tr', '', cell(timeOf(row)), element('td', 'quiet', String(row.revision)),
    element('td', '', element('span', `tag ${row.operation}`, row.operation)), element('td', 'namespace', row.namespace),
    objectCell(row), cell(row.manager));
  made.tabIndex = -1;
  made.onclick = () => {
    noteChange(row);
    showChange(row, timeline);
    made.focus();
    markRow(made);
  };
  return made;
}

/**
 * The column may cut the resource and the fields, but never the name, which goes to a line of its own if it must.
 * @param {import('./api.js').Row} row
 */
function objectCell({object, release, fields}) {
  const name = object.indexOf('/') + 1;
  const made = element('td', 'object', element('span', 'quiet', object.slice(0, name)), element('span', 'name', object.slice(name)));
  made.title = object;
  if (release) made.append(' ', element('span', 'tag release', `Helm: ${release}`));
  if (fields) made.append(Object.assign(element('p', 'fields', fields), {title: fields}));
  return made;
}

function hideChange() {
  cancel('change');
  byId('change').hidden = true;
  showSelection();
}

function closeChange() {
  noteChange(null);
  hideChange();
  const row = /** @type {HTMLElement | null} */ (rows.querySelector('[aria-current]'));
  row?.removeAttribute('aria-current');
  return row;
}

/** @param {KeyboardEvent} event */
rows.onkeydown = (event) => {
  const row = /** @type {HTMLElement} */ (event.target);
  /** @type {Record<string, Element | null>} */
  const targets = {
    ArrowDown: row.nextElementSibling, ArrowUp: row.previousElementSibling,
    Home: rows.firstElementChild, End: rows.lastElementChild, Enter: row, ' ': row,
  };
  if (!(event.key in targets)) return;
  event.preventDefault();
  /** @type {HTMLElement | null} */ (targets[event.key])?.click();
};
byId('close').onclick = () => closeChange()?.focus();
document.querySelector('main')?.addEventListener('keydown', (event) => event.key === 'Escape' && closeChange()?.focus());
byId('clear').onclick = () => choose(noPeriod);
