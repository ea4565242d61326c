// SPDX-License-Identifier: Apache-2.0
// The console's pages: polls api/v1, draws the summary and the plots, and chooses the tables.

const POLL_MS = 2000, HISTORY_MS = 600000;

// ---- health, totals and plots

let overview = {}, traffic = [], cards = [], timer;
let topic = null, recordsPanel = null; // of the topic's page; `topic` has its name and its traffic so far
let pointer = null; // position over a plot, from 0 to 100

function showHealth(className, headline, ...details) {
  byId('health').className = className;
  patch(byId('health'), [el('h1', {}, headline), ...details.map(detail => el('p', {}, detail))]);
  document.title = `${byId('health').firstChild.textContent} · Kraft`;
}

function showFailure(error) {
  document.body.className = 'stale';
  showHealth('critical', 'This node does not answer', error instanceof Refusal ? error.message : 'Retrying. Every other node serves the same console.');
}

const atLeast = (whole, part, format) => whole !== null ? format(whole) : part ? `≥ ${format(part)}` : '?';

function drawSummary() {
  const {problems, totals, quorum} = overview, [worst] = problems, tiered = totals.remote_size_reported !== null;
  const links = problems.map(problem => el('a', {href: `#${problem.table}`}, problem.message));
  const repairs = totals.repairs ? [el('a', {href: '#brokers'}, `Damage was repaired ${totals.repairs > 1 ? `${count(totals.repairs)} times` : 'once'}`)] : [];
  if (worst) showHealth(worst.severity, ...links, ...worst.command ? [command(worst.command)] : []);
  else showHealth('good', 'The cluster is healthy', 'Every node is up and every replica is in sync.', ...repairs);
  const total = (label, value, className = '') => el('div', {class: className}, el('dt', {}, label), el('dd', {}, value));
  const share = (label, part, whole) => total(label, `${part} / ${whole}`, part < whole ? 'warning' : '');
  patch(byId('totals'), [
    share('Brokers', totals.brokers_up, totals.brokers),
    quorum ? share('Controllers', quorum.caught_up, quorum.voters) : total('Controllers', totals.voters ? `${totals.voters_answering} / ${totals.voters}` : '?', 'critical'),
    total('Topics', count(totals.topics)), total('Partitions', count(totals.partitions)),
    total('Groups', atLeast(totals.groups, totals.groups_reported, count)), total('Stored', atLeast(totals.size, totals.size_reported, bytes)),
    ...tiered ? [total('Remote', atLeast(totals.remote_size, totals.remote_size_reported, bytes))] : []]);
  byId('tiers-link').hidden = !tiered;
  byId('source').textContent = `Live from node ${overview.node}`;
  byId('cluster').textContent = `Kraft ${overview.version} · cluster ${overview.cluster_id ?? '–'}`;
}

async function loadTopic(shown) {
  const {rows: [row], collected: time} = await get('topics', {topic: shown.name});
  if (shown !== topic) return;
  if (row && row.bytes_in !== null && shown.traffic.at(-1)?.time !== time)
    shown.traffic = [...shown.traffic, {...row, time}].filter(point => point.time > time - HISTORY_MS);
  shown.silent = !row || row.bytes_in === null;
  const fact = (value, format, label) => span('', el('b', {}, value === null ? '?' : format(value)), ` ${label}`);
  patch(byId('facts'), !row ? [span('state critical', 'does not exist')] : [
    state(row.state), fact(row.partitions, count, row.partitions === 1 ? 'partition' : 'partitions'),
    fact(row.replication_factor, count, row.replication_factor === 1 ? 'replica' : 'replicas'),
    fact(row.records, count, row.records === 1 ? 'record' : 'records'), fact(row.size, bytes, 'stored'),
    ...row.remote_size === null ? [] : [el('a', {href: `#tiers&search=${row.topic}`}, fact(row.remote_size, bytes, 'remote'))],
    ...shown.silent ? [] : [fact(row.bytes_in, rate, 'in'), fact(row.bytes_out, rate, 'out')]]);
}

const PLOTS = [['Produced', 'bytes_in', rate], ['Consumed', 'bytes_out', rate], ['Records', 'records_in', value => `${count(value)}/s`]];

function plot([label, field, format]) {
  const points = (topic?.traffic ?? traffic).filter(point => point[field] !== null);
  const last = points.at(-1), length = Math.max(60000, last ? last.time - points[0].time : 0);
  const x = point => 100 - 100 * (last.time - point.time) / length;
  const picked = pointer === null ? null : points.find(point => x(point) >= pointer);
  const shown = picked ?? (topic?.silent ? null : last);
  const picture = curve(points.map(point => [x(point), point[field]]));
  if (picked) picture.append(svg('path', {class: 'line cursor', d: `M${x(picked)} 0V100`}));
  const caption = el('figcaption', {},
    span('', label), span('', picked ? new Date(picked.time).toLocaleTimeString() : `last ${Math.round(length / 60000)} min`),
    el('b', {}, shown ? atLeast(shown.partial ? null : shown[field], shown[field], format) : '–'), span('', `peak ${format(Math.max(0, ...points.map(point => point[field])))}`));
  return el('figure', {class: `plot ${field}`}, caption, picture);
}

const drawPlots = () => patch(byId('plots'), PLOTS.map(plot));

function followPointer(event) {
  const box = event.target.closest('.plot')?.getBoundingClientRect();
  pointer = box ? 100 * (event.clientX - box.left) / box.width : null;
  drawPlots();
}

// ---- polling and navigation

async function refresh() {
  if (document.hidden) return;
  try {
    overview = await get('overview', {since: traffic.at(-1)?.time ?? 0});
    const newest = traffic.at(-1)?.time ?? 0;
    traffic = [...traffic, ...overview.traffic.filter(point => point.time > newest)].filter(point => point.time > overview.time - HISTORY_MS);
    document.body.className = '';
    drawSummary();
    if (topic) await loadTopic(topic);
    drawPlots();
    for (const card of cards) await card.load(); // one after the other, so that a page needs one connection
    const [offsets, shares] = ['offsets', 'shares'].map(name => cards.find(card => card.name === name));
    if (offsets?.filter.group !== undefined) offsets.node.hidden = !shares.node.hidden; // a share group commits no offsets
  } catch (error) {
    showFailure(error);
  }
  clearTimeout(timer);
  timer = setTimeout(refresh, POLL_MS);
}

const TABS = {overview: ['partitions', 'groups', 'offsets', 'shares'], records: [], config: ['configs']};
const DETAILS = new Map([['topic', TABS.overview], ['group', ['groups', 'offsets', 'shares', 'members']]]);

function heading(page, name, tab) {
  const title = el('h2', {class: 'title'}, span('soft', `${page === 'topic' ? 'Topic' : 'Group'} `), el('bdi', {}, name));
  if (page !== 'topic') return [title];
  const tabs = Object.keys(TABS).map(key => el('a', {href: hashOf({topic: name, tab: key === 'overview' ? undefined : key}), 'aria-current': key === tab},
    key[0].toUpperCase() + key.slice(1)));
  return [title, el('div', {id: 'facts'}), el('nav', {class: 'tabs', 'aria-label': 'Topic'}, ...tabs)];
}

function navigate() {
  const parameters = new URLSearchParams(location.hash.slice(1)), [[page, name] = ['']] = parameters;
  const tab = Object.hasOwn(TABS, parameters.get('tab')) ? parameters.get('tab') : 'overview';
  const details = page === 'topic' ? TABS[tab] : DETAILS.get(page), brief = !details && !Object.hasOwn(TABLES, page) && page !== 'autopilot';
  const names = details ?? (brief ? ['brokers', 'quorum', 'topics', 'groups', 'shares', 'moves', 'disks'] : [page]);
  topic = page !== 'topic' ? null : topic?.name === name ? topic : {name, traffic: []};
  cards = names.map(table => table === 'autopilot' ? new AutopilotPanel() : new Card(table, details ? {[page]: name} : {}, brief, details || brief ? null : parameters));
  recordsPanel?.close();
  recordsPanel = topic && tab === 'records' ? new RecordsPanel(name, parameters) : null;
  byId('heading').replaceChildren(...details ? heading(page, name, tab) : []);
  byId('cards').replaceChildren(...[...cards, recordsPanel].filter(Boolean).map(card => card.node));
  byId('cards').className = brief ? 'overview' : '';
  byId('plots').hidden = !brief && !(topic && tab === 'overview');
  for (const a of document.querySelectorAll('header nav a')) a.setAttribute('aria-current', a.hash.slice(1) === (details ? `${page}s` : page));
  scrollTo(0, 0);
  drawPlots();
  refresh();
}

function pressKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target.matches('select, input:not([type=checkbox])')) {
    if (event.key !== 'Escape') return;
    event.preventDefault(); // it would clear a search
    event.target.blur();
  } else if (event.key === '/') {
    event.preventDefault();
    document.querySelector('#cards input[type=search]')?.select();
  } else if (recordsPanel?.pressKey(event)) {
    event.preventDefault();
  }
}

byId('plots').onpointermove = byId('plots').onpointerleave = followPointer;
document.onvisibilitychange = refresh;
document.onkeydown = pressKey;
window.onhashchange = viewer.onchange = navigate;
navigate();
