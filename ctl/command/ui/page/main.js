// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// Asks for the view of each choice, and hands it to the parts of the page.

import {ask} from './api.js';
import {current, noteIncidents, noZoom, zoom} from './choice.js';
import {byId, control, warningElements} from './dom.js';
import {showFilters} from './filters.js';
import {clock, localTimes} from './format.js';
import {showIncidents} from './incidents.js';
import {showLegend} from './legend.js';
import {showList} from './list.js';
import {showTimeline} from './timeline.js';
import {setSelection, showUndo} from './undo.js';

/** @param {string} text or nothing */
function showError(text) {
  byId('error').textContent = localTimes(text);
  byId('error').hidden = !text;
}

/** @param {import('./api.js').About} about */
function showAbout(about) {
  const begins = [about.oldestAt && clock(about.oldestAt), about.oldest > 1 && `revision ${about.oldest}`].filter(Boolean).join(', ');
  byId('about').textContent = [
    about.source,
    begins && `history begins at ${begins}`,
    `read at ${clock(about.readAt)}, up to revision ${about.newest}`,
    `times in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`,
  ].filter(Boolean).join(' · ');
  byId('revealed').hidden = !about.revealed;
  byId('load').hidden = !about.live;
  byId('warnings').replaceChildren(...warningElements(about.warnings));
}

async function refresh() {
  try {
    /** @type {import('./api.js').View | null} */
    const view = await ask('view', current());
    if (!view) return;
    showError('');
    noteIncidents(view);
    setSelection(view);
    showAbout(view.about);
    showFilters(view);
    showTimeline(view.timeline);
    showLegend(view);
    showIncidents(view);
    showList(view);
  } catch (error) {
    showError(/** @type {Error} */ (error).message);
    showUndo([]); // the command belongs to an earlier choice
  }
}

/** @param {() => void} [beforeShowing] */
async function loadNewer(beforeShowing) {
  const button = control('load');
  const label = button.textContent;
  button.disabled = true;
  button.textContent = 'Loading…';
  try {
    await ask('load');
    beforeShowing?.();
    await refresh();
  } catch (error) {
    showError(`Newer writes could not be read: ${/** @type {Error} */ (error).message}`);
  } finally {
    button.disabled = false;
    button.textContent = label;
  }
}

function isReloaded() {
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType('navigation'));
  return navigation?.type === 'reload';
}

// A zoom would hide the new writes.
byId('load').onclick = () => loadNewer(() => current().has('end') && zoom(noZoom));
addEventListener('hashchange', refresh);
// A load may take many seconds, so the page first shows the writes that are known.
await refresh();
if (isReloaded() && !byId('load').hidden) await loadNewer();
