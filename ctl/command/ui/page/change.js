// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// One change: its diff, and the commands that undo it.

import {ask} from './api.js';
import {choose, period} from './choice.js';
import {commandElement} from './commands.js';
import {byId, control, element, warningElements} from './dom.js';
import {count, localTimes, timeOf} from './format.js';

// More lines would make the browser stall while people step through the list.
const firstLines = 2000;

/** @type {Record<string, string>} */
const lineClasses = {'+': 'added', '-': 'removed', '@': 'hunk'};

/**
 * @param {import('./choice.js').Write} write
 * @param {import('./api.js').Timeline} timeline
 */
export async function showChange({revision, namespace, object}, timeline) {
  byId('change').hidden = false;
  byId('change-title').textContent = object;
  byId('change-about').textContent = `revision ${revision}`;
  control('begin').disabled = true;
  byId('diff').replaceChildren(element('p', 'empty', 'Reading…'));
  byId('change-commands').replaceChildren();
  try {
    /** @type {import('./api.js').Change | null} */
    const change = await ask('change', new URLSearchParams({revision: String(revision), namespace, object, axis: timeline.axis}));
    if (!change) return;
    showRow(change.row, timeline);
    byId('diff').replaceChildren(...warningElements(change.warnings), diffElement(change));
    byId('change-commands').replaceChildren(...(change.commands ?? []).map(commandElement));
  } catch (error) {
    byId('diff').replaceChildren(element('p', 'error', /** @type {Error} */ (error).message));
  }
}

/**
 * @param {import('./api.js').Row} row
 * @param {import('./api.js').Timeline} timeline
 */
function showRow(row, timeline) {
  const where = row.namespace ? ` in ${row.namespace}` : '';
  const who = row.operation === 'delete' ? '' : ` by ${row.manager}`;
  byId('change-about').textContent = `${row.operation}d${where}${who} · ${timeOf(row)} · revision ${row.revision}`;
  control('begin').disabled = false;
  byId('begin').onclick = () => choose({from: row.x, to: period()?.to ?? timeline.start + timeline.bars * timeline.step});
}

/** @param {import('./api.js').Change} change */
function diffElement({diff, problem}) {
  if (problem) return element('p', 'warning', `There is no diff: ${localTimes(problem)}`);
  if (!diff) return element('p', 'empty', 'The content is the same before and after this write. Managed fields are not compared.');
  const lines = diff.trimEnd().split('\n');
  // The heading says what the lines before the first hunk say.
  return linesElement(lines.slice(Math.max(0, lines.findIndex((line) => line.startsWith('@@')))));
}

/**
 * @param {string[]} lines
 * @returns {DocumentFragment}
 */
function linesElement(lines) {
  const all = new DocumentFragment();
  all.append(...lines.slice(0, firstLines).map((line) => element('div', `line ${lineClasses[line[0]] ?? ''}`, line)));
  if (lines.length > firstLines) {
    const more = element('button', '', `Show more (${count(lines.length - firstLines, 'line')} left)`);
    more.onclick = () => more.replaceWith(linesElement(lines.slice(firstLines)));
    all.append(more);
  }
  return all;
}
