// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// Asks for the view of each choice, and hands it to the parts of the page.

import {ask} from './api.js';
import {choose, current, noZoom, period} from './choice.js';
import {commandElement} from './commands.js';
import {byId, control, element, warningElements} from './dom.js';
import {showFilters} from './filters.js';
import {clock, localTimes} from './format.js';
import {showLegend} from './legend.js';
import {showList} from './list.js';
import {showTimeline} from './timeline.js';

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

/** @param {import('./api.js').View} view */
function showCommands(view) {
  const hint = period() && view.total + view.hidden > 0
    ? 'An undo skips these changes, because they come from controllers, record live state (such as Nodes), or belong to finished runs. ' +
      'Choose a change to see its command, or why it has none.'
    : 'To get an undo command, drag over the timeline to choose a period, or choose a manager. ' +
      'Choose a change to see its diff. The arrow keys work in the timeline (also with Shift) and in the list.';
  const undoing = view.commands.length > 0 ? view.commands.map(commandElement) : [element('p', 'empty', hint)];
  byId('period-commands').replaceChildren(...undoing, ...(view.serve ? [commandElement(view.serve)] : []));
}

async function refresh() {
  try {
    /** @type {import('./api.js').View | null} */
    const view = await ask('view', current());
    if (!view) return;
    showError('');
    showAbout(view.about);
    showFilters(view);
    showTimeline(view.timeline);
    showLegend(view);
    showList(view);
    showCommands(view);
  } catch (error) {
    showError(/** @type {Error} */ (error).message);
    // They belong to an earlier choice.
    byId('period-commands').replaceChildren();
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
byId('load').onclick = () => loadNewer(() => current().has('end') && choose(noZoom));
addEventListener('hashchange', refresh);
// A load may take many seconds, so the page first shows the writes that are known.
await refresh();
if (isReloaded() && !byId('load').hidden) await loadNewer();
