// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The controls that narrow the writes, and those that say how the timeline is drawn.

import {choose, current, noPeriod, noZoom, selection, zoom, zoomToSelection} from './choice.js';
import {byId, control} from './dom.js';
import {count} from './format.js';

// The timer that runs while the Name box has text that the URL still lacks.
let typing = 0;

/** @param {import('./api.js').View} view */
export function showFilters(view) {
  const choice = current();
  offer('namespace', view.namespaces, view.about.namespace || choice.get('namespace'));
  offer('resource', view.resources, choice.get('resource'));
  offer('manager', view.managers, choice.get('manager'));
  control('namespace').disabled = view.about.namespace !== '';
  for (const id of ['operation', 'by']) control(id).value = choice.get(id) ?? '';
  if (!typing) control('search').value = choice.get('search') ?? '';
  control('routine').checked = choice.has('routine');
  control('controllers').checked = choice.get('controllers') === 'show';
  control('axis').value = view.timeline.axis === 'revision' ? 'revision' : '';
  control('axis').disabled = !view.timed;
  control('zoom').disabled = !selection();
  control('unzoom').disabled = !choice.has('end');
  byId('newer').hidden = view.newer === 0;
  byId('newer').textContent = `Show ${count(view.newer, 'newer change')}`;
}

/**
 * @param {string} id
 * @param {string[]} names
 * @param {string | null} chosen is offered also if no write has it, so that the filter can be seen
 */
function offer(id, names, chosen) {
  const options = new DocumentFragment();
  for (const name of new Set(['', ...names, chosen ?? ''])) options.append(new Option(name || 'all', name));
  byId(id).replaceChildren(options);
  control(id).value = chosen ?? '';
}

for (const id of ['namespace', 'resource', 'manager', 'operation', 'by']) byId(id).onchange = () => choose({[id]: control(id).value});
byId('search').oninput = () => {
  clearTimeout(typing);
  typing = setTimeout(() => {
    typing = 0;
    choose({search: control('search').value});
  }, 200);
};
byId('routine').onchange = () => choose({routine: control('routine').checked ? 'yes' : ''});
byId('controllers').onchange = () => choose({controllers: control('controllers').checked ? 'show' : ''});
byId('unhide').onclick = () => choose({controllers: 'show'});
// Period and zoom are in the unit of the axis.
byId('axis').onchange = () => choose({axis: control('axis').value, ...noPeriod, ...noZoom});
byId('zoom').onclick = zoomToSelection;
for (const id of ['unzoom', 'newer']) byId(id).onclick = () => zoom(noZoom);
byId('reset').onclick = () => (location.hash = '');
