// Copyright 2026 The keelson Authors
// SPDX-License-Identifier: Apache-2.0
// @ts-check

// The chart: stacked bars, with writes above the line and deletions below it. Pointer and keys choose a period.

import {choose, noPeriod, selection, zoomToSelection} from './choice.js';
import {byId} from './dom.js';
import {clock, day, number, stepText} from './format.js';
import {colour, colourOf, showTip} from './legend.js';

/** @type {any} */
const uPlot = Reflect.get(window, 'uPlot');
const chart = byId('chart');

/** @type {any} */
let plot;
/** @type {import('./api.js').Timeline} */
let shown;

/** @param {number} bar */
const startOf = (bar) => shown.start + bar * shown.step;

/** @param {number} x on the axis */
const barAt = (x) => Math.max(0, Math.min(shown.bars - 1, Math.floor((x - shown.start) / shown.step)));

/**
 * Chooses the period from one bar to another one, in either order.
 * @param {number} a
 * @param {number} b
 */
function chooseBars(a, b) {
  choose({incident: '', from: startOf(Math.min(a, b)), to: startOf(Math.max(a, b) + 1)});
  markPeriod();
}

/** @param {import('./api.js').Timeline} timeline */
export function showTimeline(timeline) {
  shown = timeline;
  byId('scale').textContent = `Deletions point down. A bar is ${stepText(timeline)}.`;
  draw();
}

/**
 * uPlot draws each bar from zero. So a bar has the sum of those under it, and the longest is drawn first.
 * @param {'writes' | 'deletions'} kind
 * @param {number} sign
 */
function stack(kind, sign) {
  let sums = Array(shown.bars).fill(0);
  return shown.series.map((series) => {
    sums = sums.map((sum, bar) => sum + sign * series[kind][bar]);
    return {fill: colourOf(series), values: sums.map((sum, bar) => (series[kind][bar] ? sum : null))};
  }).reverse();
}

function draw() {
  plot?.destroy();
  byId('tip').hidden = true;
  const layers = [...stack('writes', 1), ...stack('deletions', -1)];
  const middles = Array.from({length: shown.bars}, (_, bar) => startOf(bar + 0.5));
  const paths = uPlot.paths.bars({size: [0.86, Infinity, 1]});
  const values = layers.flatMap((layer) => layer.values.map(Number));
  const top = Math.max(1, ...values);
  const bottom = Math.min(0, ...values);
  plot = new uPlot({
    width: chart.clientWidth, height: chart.clientHeight, ms: 1, legend: {show: false}, padding: [8, 28, 0, 0],
    scales: {
      x: {time: shown.axis === 'time', range: () => [shown.start, startOf(shown.bars)]},
      y: {range: () => [Math.min(bottom * 1.05, -top / 10), Math.max(top * 1.05, -bottom / 10)]},
    },
    axes: axes(),
    series: [{}, ...layers.map(({fill}) => ({fill, paths, width: 0, points: {show: false}}))],
    cursor: {y: false, points: {show: false}, drag: {setScale: false, dist: 3}, bind: {dblclick: () => null}},
    hooks: {ready: [markPeriod], draw: [drawZero], setCursor: [followPointer]},
  }, [middles, ...layers.map((layer) => layer.values)], chart);
  plot.over.onmousedown = beginDrag;
}

function axes() {
  const look = {stroke: colour('quiet'), font: '11px system-ui, sans-serif', ticks: {show: false}};
  const whole = Array.from({length: 12}, (_, power) => [1, 2, 5].map((n) => n * 10 ** power)).flat();
  /** @type {(plot: unknown, ticks: number[], axis: number, space: number, step: number) => string[]} */
  const times = (_plot, ticks, _axis, _space, step) => ticks.map((time) => (step >= 86400000 ? day(time) : clock(time, step)));
  /** @param {(tick: number) => string} label */
  const each = (label) => (/** @type {unknown} */ _plot, /** @type {number[]} */ ticks) => ticks.map(label);
  return [
    {...look, size: 26, space: 110, grid: {show: false}, ...(shown.axis === 'time' ? {values: times} : {values: each(String), incrs: whole})},
    {...look, size: 56, space: 26, grid: {stroke: colour('line'), width: 1}, incrs: whole, values: each((n) => number(Math.abs(n)))},
  ];
}

/** @param {any} drawn the plot */
function drawZero(drawn) {
  drawn.ctx.fillStyle = colour('text');
  drawn.ctx.fillRect(drawn.bbox.left, Math.round(drawn.valToPos(0, 'y', true)), drawn.bbox.width, devicePixelRatio);
}

function markPeriod() {
  const chosen = selection() ?? {from: 0, to: 0};
  const [left, right] = [chosen.from, chosen.to].map((x) => Math.max(0, Math.min(plot.over.clientWidth, plot.valToPos(x, 'x'))));
  plot.setSelect({left, width: right - left, top: 0, height: right > left ? plot.over.clientHeight : 0}, false);
}

function followPointer() {
  const {left} = plot.cursor;
  if (left >= 0) showTip(shown, barAt(plot.posToVal(left, 'x')), left + plot.over.offsetLeft);
  else byId('tip').hidden = true;
}

/**
 * uPlot draws the drag. Its hook would miss a click, which chooses one bar.
 * @param {MouseEvent} down
 */
function beginDrag(down) {
  if (down.button !== 0) return;
  /** @param {MouseEvent} event */
  const barOf = (event) => barAt(plot.posToVal(event.clientX - plot.over.getBoundingClientRect().left, 'x'));
  addEventListener('mouseup', (up) => chooseBars(barOf(down), barOf(up)), {once: true});
}

// The end of the period that stays while Shift and an arrow move the other one.
let anchor = 0;

/** @param {KeyboardEvent} event */
chart.onkeydown = (event) => {
  if (!plot || event.altKey || event.ctrlKey || event.metaKey) return;
  const chosen = selection();
  const [first, last] = chosen ? [barAt(chosen.from), barAt(chosen.to - 1)] : [shown.bars, shown.bars];
  if (anchor !== last) anchor = first;
  const moving = anchor === first ? last : first;
  /** @type {Record<string, number>} */
  const targets = {ArrowLeft: moving - 1, ArrowRight: moving + 1, PageUp: moving - 10, PageDown: moving + 10, Home: 0, End: shown.bars};
  if (event.key in targets) {
    const bar = barAt(startOf(targets[event.key]));
    if (!event.shiftKey || !chosen) anchor = bar;
    chooseBars(anchor, bar);
  } else if (event.key === 'Enter') zoomToSelection();
  else if (event.key === 'Escape') choose(noPeriod);
  else return;
  event.preventDefault();
};

new ResizeObserver(() => plot && draw()).observe(chart);
matchMedia('(prefers-color-scheme: dark)').onchange = () => plot && draw();
