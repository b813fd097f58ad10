// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The server's answers. The Go types of the same names explain the fields.

/**
 * @typedef {{source: string, live: boolean, namespace: string, revealed: boolean, newest: number, readAt: number,
 *   oldest: number, oldestAt: number, warnings: string[] | null}} About
 * @typedef {{name: string, colour: number, total: number, writes: number[], deletions: number[]}} Series
 * @typedef {{axis: 'time' | 'revision', start: number, step: number, bars: number, series: Series[]}} Timeline
 * @typedef {{revision: number, time: number, approximate: boolean, x: number, operation: string, namespace: string,
 *   object: string, manager: string, fields: string, release: string}} Row
 * @typedef {{title: string, line: string, note: string, plan: string}} Command
 * @typedef {{id: number, time: number, namespaces: string, by: string, what: string, selected: boolean}} IncidentRow
 * @typedef {{about: About, known: number, timed: boolean, namespaces: string[], resources: string[], managers: string[],
 *   timeline: Timeline, total: number, deletions: number, hidden: number, page: number, pages: number, rows: Row[],
 *   newer: number, selected: {from: number, to: number}, incidents: IncidentRow[], olderIncidents: number,
 *   commands: Command[], serve: Command | null}} View
 * @typedef {{row: Row, diff: string, problem: string, warnings: string[] | null, commands: Command[]}} Change
 * @typedef {{namespace: string, object: string, result: string, reason: string, needsLook: boolean, diff: string}} StepRow
 * @typedef {{revision: number, steps: StepRow[], problem: string, warnings: string[] | null, notes: string[] | null,
 *   commands: Command[] | null}} Plan
 */

/** @type {Map<string, AbortController>} */
const running = new Map();

/**
 * Makes the running question to a route return null, and says whether there was one.
 * @param {string} route
 */
export function cancel(route) {
  running.get(route)?.abort();
  return running.has(route);
}

/**
 * Asks the server. A later question to the same route takes the place of this one, which then returns null.
 * @param {string} route
 * @param {URLSearchParams} [query]
 * @returns {Promise<any>}
 */
export async function ask(route, query = new URLSearchParams()) {
  cancel(route);
  const request = new AbortController();
  running.set(route, request);
  document.body.ariaBusy = 'true';
  try {
    const response = await fetch(`api/${route}?${query}`, {signal: request.signal}).catch(() => {
      throw new Error('The command "ui" does not answer. Restart it or the SSH tunnel if either has stopped, and open the URL that it prints.');
    });
    if (!response.ok) throw new Error((await response.text()).trim());
    return await response.json();
  } catch (error) {
    if (request.signal.aborted) return null;
    throw error;
  } finally {
    if (running.get(route) === request) running.delete(route);
    document.body.ariaBusy = String(running.size > 0);
  }
}
