// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// What the colours of the timeline mean: the legend, and the tip about the bar under the pointer.

import {choose, current} from './choice.js';
import {byId, element} from './dom.js';
import {count, number, periodText} from './format.js';

/** @param {string} name of a variable of the style sheet */
export const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

/**
 * The style sheet has the first colours. Steps of the golden angle keep the further hues apart.
 * @param {import('./api.js').Series} series
 */
export function colourOf(series) {
  if (!series.name) return colour('others');
  return colour(`series-${series.colour}`) || `hsl(${Math.round(series.colour * 137.5) % 360} 55% ${series.colour % 2 ? 42 : 66}%)`;
}

/**
 * @param {import('./api.js').Series} series
 * @param {string} figures
 */
function entry(series, figures) {
  const swatch = element('span', 'swatch');
  swatch.style.background = colourOf(series);
  return [swatch, series.name || 'others', element('span', 'quiet', ` ${figures}`)];
}

/** @param {import('./api.js').View} view */
export function showLegend(view) {
  const [filter, offered] = current().get('by') === 'manager' ? ['manager', view.managers] : ['resource', view.resources];
  const focused = byId('legend').contains(document.activeElement);
  byId('legend').replaceChildren(...view.timeline.series.map((series) => {
    const button = element('button', '', ...entry(series, number(series.total)));
    const chosen = current().get(filter) === series.name;
    button.disabled = !offered.includes(series.name);
    if (!button.disabled) button.title = chosen ? 'Show all again' : `Show only ${series.name}`;
    button.onclick = () => choose({[filter]: chosen ? '' : series.name});
    return button;
  }));
  if (focused) byId('legend').querySelector('button')?.focus();
}

/**
 * @param {import('./api.js').Timeline} timeline
 * @param {number} bar
 * @param {number} left of the pointer in the chart, in pixels
 */
export function showTip(timeline, bar, left) {
  const tip = byId('tip');
  const lines = timeline.series.flatMap((series) => {
    const writes = series.writes[bar];
    const deletions = series.deletions[bar];
    const figures = [writes && count(writes, 'write'), deletions && count(deletions, 'deletion')].filter(Boolean).join(', ');
    return figures ? [element('p', '', ...entry(series, figures))] : [];
  });
  const from = timeline.start + bar * timeline.step;
  tip.replaceChildren(element('h3', '', periodText(timeline, {from, to: from + timeline.step})), ...lines);
  tip.hidden = lines.length === 0;
  tip.style.left = `${left > byId('chart').clientWidth / 2 ? left - tip.offsetWidth - 16 : left + 16}px`;
}
