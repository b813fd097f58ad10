// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// One change: its diff, and the command that undoes its incident.

import {ask} from './api.js';
import {choose, period} from './choice.js';
import {diffElement} from './diff.js';
import {byId, control, element, warningElements} from './dom.js';
import {localTimes, timeOf} from './format.js';
import {cancelPlan, showUndo} from './undo.js';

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
  cancelPlan();
  showUndo([]);
  try {
    /** @type {import('./api.js').Change | null} */
    const change = await ask('change', new URLSearchParams({revision: String(revision), namespace, object, axis: timeline.axis}));
    if (!change) return;
    showRow(change.row, timeline);
    byId('diff').replaceChildren(...warningElements(change.warnings), differenceElement(change));
    showUndo(change.commands);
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
  byId('begin').onclick = () => choose({incident: '', from: row.x, to: period()?.to ?? timeline.start + timeline.bars * timeline.step});
}

/** @param {import('./api.js').Change} change */
function differenceElement({diff, problem}) {
  if (problem) return element('p', 'warning', `There is no diff: ${localTimes(problem)}`);
  if (!diff) return element('p', 'empty', 'The content is the same before and after this write. Managed fields are not compared.');
  return diffElement(diff);
}
