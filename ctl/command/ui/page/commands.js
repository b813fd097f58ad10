// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// Command lines with a button that copies them.

import {element} from './dom.js';

/** @param {import('./api.js').Command} command */
export function commandElement({title, line, note}) {
  if (!line) return element('div', 'command notice', element('h3', '', title), element('p', 'quiet', note));
  // A line would also break after a dash, and tear a flag apart.
  const code = element('code', '', ...line.split(/( +)/).map((part, i) => (i % 2 ? part : element('span', '', part))));
  const copy = element('button', '', 'Copy');
  copy.ariaLive = 'polite';
  copy.onclick = async () => {
    try {
      await navigator.clipboard.writeText(line);
      copy.textContent = 'Copied';
    } catch {
      getSelection()?.selectAllChildren(code);
      copy.textContent = 'Press Ctrl-C';
    }
  };
  copy.onblur = () => (copy.textContent = 'Copy');
  return element('div', 'command', element('h3', '', title), code, copy, element('p', 'quiet', note));
}
