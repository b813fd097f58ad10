// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The command for the selection, and its plan. An open change takes the place of the selection.

import {ask, cancel} from './api.js';
import {commandElement} from './commands.js';
import {diffElement} from './diff.js';
import {byId, element, warningElements} from './dom.js';
import {localTimes, number} from './format.js';

const hint = 'Select an incident, drag over the timeline, or select a change to see how to undo it. ' +
  'The arrow keys work in the lists, and in the timeline also with Shift.';

/** @type {import('./api.js').View} */
let shown;

// The query of the plan that is shown. A zoom or another page of the list needs no new plan.
let planned = '';

/** @param {import('./api.js').View} view */
export function setSelection(view) {
  if (view.about.readAt !== shown?.about.readAt) planned = '';
  shown = view;
}

export function showSelection() {
  showUndo(shown.commands);
  if (shown.commands.length === 0) byId('commands').append(element('p', 'empty', hint));
  if (shown.serve) byId('serve').append(commandElement(shown.serve));
}

/** @param {import('./api.js').Command[]} commands of which the first may have a plan */
export function showUndo(commands) {
  byId('commands').replaceChildren(...commands.map(commandElement));
  byId('serve').replaceChildren();
  const query = commands[0]?.plan ?? '';
  byId('plan').hidden = !query;
  if (query && query !== planned) showPlan(query);
}

/** Drops a plan that is still being made, because the server reads one thing at a time. */
export function cancelPlan() {
  if (cancel('plan')) planned = '';
}

/** @param {string} query */
async function showPlan(query) {
  planned = query;
  byId('plan').replaceChildren(element('p', 'empty', 'Planning…'));
  try {
    /** @type {import('./api.js').Plan | null} */
    const plan = await ask('plan', new URLSearchParams(query));
    if (plan) byId('plan').replaceChildren(...planElements(plan));
  } catch (error) {
    planned = '';
    byId('plan').replaceChildren(element('p', 'error', `There is no plan: ${localTimes(/** @type {Error} */ (error).message)}`));
  }
}

/** @param {import('./api.js').Plan} plan */
function planElements({revision, steps, problem, warnings, notes, commands}) {
  const list = element('div', 'steps');
  for (const step of steps) list.append(stepElement(step, steps.length === 1));
  return [
    element('div', 'bar', element('h3', '', `Plan: ${sums(steps)}`), element('p', 'quiet', `as of revision ${revision}`)),
    ...(problem ? [element('p', 'warning', problem)] : []),
    ...(commands ?? []).map(commandElement),
    list,
    ...warningElements(warnings),
    ...(notes ?? []).map((note) => element('p', 'note quiet', localTimes(note))),
  ];
}

/** @param {import('./api.js').StepRow[]} steps */
function sums(steps) {
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const {result} of steps) counts.set(result, (counts.get(result) ?? 0) + 1);
  return [...counts].map(([result, n]) => `${number(n)} ${result}`).join(', ') || 'nothing is left to undo';
}

/** @type {Record<string, string>} */
const resultClasses = {created: 'create', reverted: '', pruned: 'delete', failed: 'delete'};

/**
 * @param {import('./api.js').StepRow} step
 * @param {boolean} isAlone
 */
function stepElement({namespace, object, result, reason, needsLook, diff}, isAlone) {
  const name = element('span', '', object, element('span', 'quiet', namespace && ` in ${namespace}`));
  const parts = [element('span', `tag ${resultClasses[result] ?? 'release'}`, result), name];
  if (reason) parts.push(element('span', `reason ${needsLook ? 'warning' : 'quiet'}`, localTimes(reason)));
  if (!diff) return element('div', 'step', ...parts);
  const made = element('details', '', element('summary', 'step', ...parts));
  made.addEventListener('toggle', () => made.append(element('div', 'diff', diffElement(diff))), {once: true});
  made.open = isAlone && byId('change').hidden === true;
  return made;
}
