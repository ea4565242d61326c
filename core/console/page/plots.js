// SPDX-License-Identifier: Apache-2.0
// Draws the plots of a page, over the last ten minutes or the last day.

const DAY_POLL_MS = 60000;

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

// A latency is drawn as zero while there are no requests; other unknown values are left out.
function plot([label, field, format, lower]) {
  const all = day?.points ?? subject?.history ?? traffic, points = all.filter(point => point[field] !== null || format === latency);
  const last = all.at(-1), length = Math.max(60000, last ? last.time - all[0].time : 0);
  const x = point => 100 - 100 * (last.time - point.time) / length, peak = Math.max(0, ...points.map(point => point[field]));
  const picked = pointer === null ? null : points.find(point => x(point) >= pointer), shown = picked ?? last, value = shown?.[field] ?? null;
  const line = name => curve(points.map(point => [x(point), point[name] ?? 0]), peak), picture = line(field), second = lower && line(lower).querySelector('.line');
  if (second) picture.append(fill(second, {class: 'line lower'}, []));
  if (picked) picture.append(svg('path', {class: 'line cursor', d: `M${x(picked)} 0V100`}));
  const exact = shown?.partial && format !== latency ? null : value;
  const caption = el('figcaption', {},
    span('', label), span('', picked ? new Date(picked.time).toLocaleTimeString() : `last ${duration(Math.round(length / 60000) * 60000)}`),
    el('b', {}, value === null ? '–' : atLeast(exact, value, format)),
    span('', lower && value !== null ? `median ${format(shown[lower])}` : `peak ${format(peak)}`));
  return el('figure', {class: `plot ${field}`, title: PLOT_HINTS[field] ?? ''}, caption, picture);
}

const drawPlots = () => patch(byId('plots'), (SUBJECTS[subject?.kind]?.plots ?? NODE_PLOTS).map(plot));

function followPointer(event) {
  const box = event.target.closest('.plot')?.getBoundingClientRect();
  pointer = box ? 100 * (event.clientX - box.left) / box.width : null;
  drawPlots();
}
