// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The modules make their elements here, so that a string is always text and never markup.

import {localTimes} from './format.js';

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string} className
 * @param {...(Node | string)} children
 */
export function element(tag, className, ...children) {
  const made = document.createElement(tag);
  made.className = className;
  made.append(...children);
  return made;
}

/** @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @param {string} id of a button, an input or a select */
export const control = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** @param {string[] | null} warnings */
export const warningElements = (warnings) => (warnings ?? []).map((text) => element('p', 'warning', `Warning: ${localTimes(text)}`));
