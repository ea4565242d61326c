// SPDX-License-Identifier: Apache-2.0
// Draws the plots of a page, over the last ten minutes or the last day.

const DAY_POLL_MS = 60000;
const TICKS_MAX = 3, TICK_MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720]; // on the time axis, and between two ticks

let pointer = null; // position over a plot, from 0 to 100
let day = null;     // while the plots show one: {subject, points, dueAt}

// The answer waits for a round of the survey, so the rest of the page does not wait for it.
async function loadDay() {
  if (day && day.subject !== subject) day = {subject, points: [], dueAt: 0};
  const asked = day;
  if (!asked || byId('plots').hidden || performance.now() < asked.dueAt) return;
  asked.dueAt = performance.now() + DAY_POLL_MS;
  try {
    asked.points = (await get('day', subject ? {[subject.kind]: subject.name} : {})).points;
  } catch {
    asked.dueAt = 0; // the page's own poll reports a node that does not answer
  }
  drawPlots();
}

function chooseSpan(isDay) {
  day = isDay ? {subject, points: [], dueAt: 0} : null;
  byId('span-minutes').setAttribute('aria-pressed', !isDay);
  byId('span-day').setAttribute('aria-pressed', isDay);
  loadDay();
  drawPlots();
}

// ---- axes

// The lowest round number that holds `peak`. Its half, which the axis shows too, is round and whole.
function axisTop(peak) {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, peak)));
  return [1, 2, 4, 6, 8, 10].map(digit => digit * power).find(top => top >= Math.max(2, peak));
}

// Round values need few digits: 2 MB/s for 2.00 MB/s, and 400k for 400,000.
const axisLabel = text => text.replace(/\.0+ /, ' ').replace(/(,000){1,4}/, zeros => 'kMGT'[zeros.length / 4 - 1]);
const valueAxis = (top, format) => el('div', {class: 'axis values'}, span('', axisLabel(format(top))), span('', axisLabel(format(top / 2))), span('', '0'));

// The round times of the browser's zone between `from` and `to`.
function timeTicks(from, to) {
  const step = 60000 * (TICK_MINUTES.find(minutes => to - from <= TICKS_MAX * minutes * 60000) ?? TICK_MINUTES.at(-1));
  const shift = new Date(to).getTimezoneOffset() * 60000, last = Math.floor((to - shift) / step) * step + shift;
  return Array.from({length: TICKS_MAX}, (_, i) => last - i * step).filter(time => time >= from).reverse();
}

function timeLabel(time, x) {
  const label = span('', localTime(time).slice(11, 16));
  label.style.setProperty('--x', `${x.toFixed(2)}%`);
  return label;
}

// ---- plots

// A latency is drawn as zero while there are no requests; other unknown values are left out.
function plot([label, field, format, lower]) {
  const all = day?.points ?? subject?.history ?? traffic, points = all.filter(point => point[field] !== null || format === latency);
  const last = all.at(-1), length = Math.max(60000, last ? last.time - all[0].time : 0);
  const x = ({time}) => 100 - 100 * (last.time - time) / length, peak = Math.max(0, ...points.map(point => point[field])), top = axisTop(peak);
  const picked = pointer === null ? null : points.find(point => x(point) >= pointer), shown = picked ?? last, value = shown?.[field] ?? null;
  const line = name => curve(points.map(point => [x(point), point[name] ?? 0]), top), picture = line(field), second = lower && line(lower).querySelector('.line');
  const ticks = last ? timeTicks(last.time - length, last.time).map(time => [time, x({time})]) : [];
  picture.prepend(svg('path', {class: 'grid', d: `M0 6H100M0 50H100M0 94H100${ticks.map(([, at]) => `M${at.toFixed(2)} 6V100`).join('')}`}));
  if (second) picture.append(fill(second, {class: 'line lower'}, []));
  if (picked) picture.append(svg('path', {class: 'line cursor', d: `M${x(picked)} 0V100`}));
  const exact = shown?.partial && format !== latency ? null : value;
  const caption = el('figcaption', {},
    span('', label), span('', `last ${duration(Math.round(length / 60000) * 60000)}`),
    el('b', {}, value === null ? '–' : atLeast(exact, value, format)),
    span('', lower && value !== null ? `median ${format(shown[lower])}` : `peak ${format(peak)}`));
  const timeAxis = picked ? [span('axis picked', moment(picked.time))]
    : [span('axis zone', last ? zoneAt(last.time) : ''), el('div', {class: 'axis times'}, ...ticks.map(tick => timeLabel(...tick)))];
  return el('figure', {class: `plot ${field}`, title: PLOT_HINTS[field] ?? ''}, caption, valueAxis(top, format), picture, ...timeAxis);
}

const drawPlots = () => patch(byId('plots'), (SUBJECTS[subject?.kind]?.plots ?? NODE_PLOTS).map(plot));

function followPointer(event) {
  const box = event.target.closest('.plot')?.querySelector('svg').getBoundingClientRect();
  pointer = box ? Math.min(100, 100 * (event.clientX - box.left) / box.width) : null;
  drawPlots();
}
