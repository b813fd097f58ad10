// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The lines of a diff.

import {element} from './dom.js';
import {count} from './format.js';

// More lines would make the browser stall while people step through the list.
const firstLines = 2000;

/** @type {Record<string, string>} */
const lineClasses = {'+': 'added', '-': 'removed', '@': 'hunk'};

/** @param {string} diff */
export function diffElement(diff) {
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
