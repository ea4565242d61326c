// SPDX-License-Identifier: Apache-2.0
// The console: polls api/v1 and draws it. Everything from the server is inserted as text, never as markup.
'use strict';

const POLL_MS = 2000, TIMEOUT_MS = 10000, HISTORY_MS = 600000, PAGE_ROWS = 50, OVERVIEW_ROWS = 8, TREND_POINTS = 30;
const byId = id => document.getElementById(id);

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}
const el = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
const span = (className, ...children) => el('span', {class: className}, ...children);

// Replaces only what has changed, so that selections and focus survive a refresh.
function patch(parent, children) {
  children.forEach((child, i) => {
    const old = parent.children[i];
    if (!old) parent.append(child);
    else if (child.tagName === 'TR') patch(old, [...child.children]);
    else if (!old.isEqualNode(child)) old.replaceWith(child);
  });
  while (parent.children.length > children.length) parent.lastChild.remove();
}

async function get(path, query) {
  const url = new URL(`api/v1/${path}?${new URLSearchParams(query)}`, location.origin + location.pathname);
  const response = await fetch(url, {signal: AbortSignal.timeout(TIMEOUT_MS)});
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

// ---- values

function scaled(value, units) {
  let i = 0;
  for (; value >= 999.5 && i < units.length - 1; i++) value /= 1000;
  return (i ? value.toPrecision(3) : value) + units[i];
}
const count = value => value.toLocaleString('en');
const bytes = value => scaled(value, [' B', ' kB', ' MB', ' GB', ' TB', ' PB']);
const rate = value => `${bytes(value)}/s`;

function duration(ms) {
  const [size, unit] = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min'], [1e3, 's']].find(([size]) => ms >= size) ?? [1, 'ms'];
  return `${Number((ms / size).toFixed(ms < 10 * size ? 1 : 0))} ${unit}`;
}
const ago = time => `${duration(Math.max(0, overview.time - time))} ago`;

const TONES = {
  good: ['up', 'healthy', 'online', 'Stable', 'leader'],
  warning: ['under-replicated', 'unreachable', 'low', 'behind'],
  critical: ['down', 'offline', 'under min ISR', 'full'],
  idle: ['Empty', 'drained', 'observer', 'follower'],
};
const tone = name => Object.keys(TONES).find(key => TONES[key].includes(name)) ?? 'busy';
const state = name => span(`state ${tone(name)}`, name.endsWith('Rebalance') ? 'rebalancing' : name[0].toLowerCase() + name.slice(1));
const text = value => el('span', {class: 'name', title: value}, value);
const link = kind => name => el('a', {class: 'name', title: name, href: `#${new URLSearchParams({[kind]: name})}`}, name || '(empty)');
const chips = (ids, {isr = ids}) => ids.length ? span('', ...ids.map(id => span(`chip ${isr.includes(id) ? 'idle' : 'critical'}`, id))) : '–';
const command = line => el('code', {class: 'command'}, line);
const shellWord = word => /^[\w.-]+$/.test(word) ? word : /[\p{C}\\]/u.test(word) ? 'NAME' : `'${word.replaceAll("'", "'\\''")}'`;

function bar(part, whole, className) {
  const percent = whole ? Math.min(100, Math.round(100 * part / whole)) : 100, filled = el('i');
  filled.style.width = `${percent}%`;
  return span(className, span('bar', filled), `${percent}%`);
}

// `points` are [x from 0 to 100, value]. The vertical axis starts at zero.
function curve(points) {
  const top = Math.max(1, ...points.map(point => point[1]));
  const at = (x, value) => `${x.toFixed(2)} ${(94 - 88 * value / top).toFixed(1)}`;
  const segment = ([x0, from], [x1, to]) => `C${at(x0 + (x1 - x0) / 3, from)} ${at(x1 - (x1 - x0) / 3, to)} ${at(x1, to)}`;
  const line = points.map((point, i) => i ? segment(points[i - 1], point) : at(...point)).join('');
  const paths = points.length < 2 ? [] : [
    svg('path', {class: 'area', d: `M${points[0][0]} 100L${line}V100Z`}), svg('path', {class: 'line', d: `M${line}`})];
  return svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': true}, ...paths);
}
const trend = values => curve(values.map((value, i) => [100 * i / (values.length - 1), value]));

// ---- tables. A column is [label, field, format, shown in the overview].

const NUMERIC = [count, bytes, rate, duration];
const TOPIC = ['Topic', 'topic', link('topic')], PARTITION = ['Partition', 'partition', String], STATE = ['State', 'state', state];
const SIZE = ['Size', 'size', bytes], TRAFFIC = [['In', 'bytes_in', rate], ['Out', 'bytes_out', rate]];
const LAG = [['Lag', 'lag', count], ['Time lag', 'lag_ms', duration]];

const TABLES = {
  brokers: {
    title: 'Brokers', empty: 'No broker is registered.', command: () => 'brokers list',
    columns: [['ID', 'id', String], STATE, ['Address', 'address', text], ['Rack', 'rack', String], ['Leaders', 'leaders', count],
      ['Replicas', 'replicas', count], ...TRAFFIC, SIZE, ['Free', 'free', bytes, false],
      ['Restart', 'can_restart', safe => safe ? span('soft', 'safe') : span('state busy', 'wait')],
      ['Damaged', 'damaged_replicas', count, false], ['Repairs', 'repairs', count, false],
      ['Scrubbed', 'scrub_completed', ago, false], ['Scrubbing', 'scrub_percent', percent => `${percent}%`, false]],
  },
  quorum: {
    title: 'Quorum', empty: 'No active controller answers.', command: () => 'quorum describe',
    note: ({quorum}) => quorum && `epoch ${quorum.epoch}`,
    columns: [['ID', 'id', String], ['Role', 'role', (role, row) => state(row.caught_up ? role : 'behind')],
      ['Log end', 'log_end_offset', count, false], ...LAG],
  },
  topics: {
    title: 'Topics', empty: 'There are no topics yet.', searchable: true, command: () => 'topics create --topic NAME --partitions 12',
    columns: [TOPIC, STATE, ['Partitions', 'partitions', count], ['Replicas', 'replication_factor', count], ['Records', 'records', count],
      SIZE, ...TRAFFIC, ['Groups', 'groups', count, false], ['Slowest group', 'slowest_group', link('group')], LAG[0]],
  },
  partitions: {
    title: 'Partitions', empty: 'There are none to show.', searchable: true, note: (_, {topic}) => !topic && 'unhealthy only',
    command: ({topic}) => topic ? `topics describe --topic ${shellWord(topic)}` : 'partitions explain --topic NAME --partition N',
    columns: [TOPIC, PARTITION, STATE, ['Leader', 'leader', String], ['Replicas', 'replicas', chips],
      ['Start offset', 'start_offset', count], ['End offset', 'end_offset', count], SIZE],
  },
  groups: {
    title: 'Consumer groups', empty: 'There are no consumer groups.', searchable: true,
    columns: [['Group', 'group', link('group')], STATE, ['Protocol', 'protocol', String], ['Coordinator', 'coordinator', String],
      ['Members', 'members', count], ['Topics', 'topics', count], ...LAG, ['Trend', 'trend', trend]],
  },
  members: {
    title: 'Members', empty: 'No members are listed.', searchable: true, command: ({group = 'NAME'}) => `groups describe --group ${shellWord(group)}`,
    columns: [['Client', 'client_id', text], ['Host', 'host', text], ['Member', 'member_id', text]],
  },
  offsets: {
    title: 'Offsets', empty: 'No committed offsets are listed.', searchable: true,
    columns: [TOPIC, PARTITION, ['Committed', 'committed', count], ['End offset', 'end_offset', count], ...LAG],
  },
  moves: {
    title: 'Moves', empty: 'No replica is moving.', command: () => 'rebalance --status',
    note: ({plan}) => plan && `plan ${plan.state}, ${plan.moves_done} of ${plan.moves} done${plan.throttle ? `, limit ${rate(plan.throttle)}` : ''}`,
    columns: [TOPIC, PARTITION, ['Between', 'kind', kind => `${kind}s`], ['From', 'from', chips], ['To', 'to', chips], SIZE,
      ['Copied', 'copied', (copied, row) => bar(copied, row.size, 'busy')]],
  },
  disks: {
    title: 'Disks', empty: 'No broker has reported its disks.', command: () => 'log-dirs',
    columns: [['Broker', 'broker', String], ['Directory', 'path', text], STATE, ['Logs', 'size', bytes], ['Free', 'free', bytes],
      ['Used', 'capacity', (capacity, row) => bar(capacity - row.free, capacity, tone(row.state))]],
  },
};

const alignment = format => NUMERIC.includes(format) ? 'number' : '';

class Card {
  constructor(name, filter, brief) {
    Object.assign(this, {name, filter, type: TABLES[name], trends: new Map(), asked: 0});
    this.query = {offset: 0, limit: brief ? OVERVIEW_ROWS : PAGE_ROWS, sort: '', search: ''};
    this.columns = this.type.columns.filter(([, field, , always = true]) => (always || !brief) && !(field in filter));
    this.note = span('soft');
    this.headers = this.columns.map(column => this.header(column));
    this.body = el('tbody');
    this.table = el('div', {class: 'scroll'}, el('table', {}, el('thead', {}, el('tr', {}, ...this.headers)), this.body));
    this.empty = el('p', {class: 'empty', hidden: ''});
    this.pager = el('div', {class: 'foot', hidden: ''}, el('span'), this.turner('Previous', -1), this.turner('Next', 1));
    const head = el('div', {class: 'head'}, el('h2', {}, this.type.title), this.note);
    if (this.type.searchable) head.append(this.searchBox());
    this.node = el('section', {class: 'card', id: `table-${name}`}, head, this.table, this.empty, this.pager);
    if (!brief && this.type.command) this.node.append(el('div', {class: 'foot'}, command(`kraft-admin ${this.type.command(filter)}`)));
  }

  header([label, field, format]) {
    const button = el('button', {}, label), orders = alignment(format) ? [`-${field}`, field, ''] : [field, `-${field}`, ''];
    button.onclick = () => this.change({sort: orders[(orders.indexOf(this.query.sort) + 1) % orders.length]});
    return el('th', {class: alignment(format)}, format === trend ? label : button);
  }

  turner(label, direction) {
    const button = el('button', {}, label);
    button.onclick = () => this.change({offset: Math.max(0, this.query.offset + direction * this.query.limit)});
    return button;
  }

  searchBox() {
    const input = el('input', {type: 'search', placeholder: 'Search', maxlength: 250, 'aria-label': `Search ${this.type.title}`});
    input.oninput = () => this.change({search: input.value});
    return input;
  }

  change(query) {
    Object.assign(this.query, {offset: 0}, query);
    this.load().catch(showFailure);
  }

  async load() {
    const asked = ++this.asked, {total, rows} = await get(this.name, {...this.filter, ...this.query});
    if (asked !== this.asked) return;
    if (!rows.length && this.query.offset) return this.change({});
    if (this.name === 'groups') this.addTrends(rows);
    this.draw(total, rows);
  }

  addTrends(rows) {
    for (const row of rows) row.trend = row.lag === null ? null : [...this.trends.get(row.group) ?? [row.lag], row.lag].slice(-TREND_POINTS);
    this.trends = new Map(rows.map(row => [row.group, row.trend]));
  }

  draw(total, rows) {
    const {offset, limit, sort, search} = this.query, [range, previous, next] = this.pager.children;
    const cell = (row, [label, field, format]) =>
      el('td', {class: alignment(format), 'data-label': label}, row[field] === null ? span('soft unknown', '–') : format(row[field], row));
    patch(this.body, rows.map(row => el('tr', {}, ...this.columns.map(column => cell(row, column)))));
    this.columns.forEach(([, field], i) =>
      this.headers[i].setAttribute('aria-sort', {[field]: 'ascending', [`-${field}`]: 'descending'}[sort] ?? 'none'));
    this.note.textContent = this.type.note?.(overview, this.filter) || (total ? count(total) : '');
    this.empty.textContent = search ? 'Nothing matches.' : this.type.empty;
    this.empty.hidden = total > 0;
    this.table.hidden = total === 0;
    this.pager.hidden = total <= limit;
    range.textContent = `${count(offset + 1)}–${count(offset + rows.length)} of ${count(total)}`;
    previous.disabled = offset === 0;
    next.disabled = offset + limit >= total;
  }
}

// ---- health, totals and plots

let overview = {}, traffic = [], cards = [], timer;
let pointer = null; // position over a plot, from 0 to 100

function showHealth(className, headline, ...details) {
  byId('health').className = className;
  patch(byId('health'), [el('h1', {}, headline), ...details.map(detail => el('p', {}, detail))]);
  document.title = `${byId('health').firstChild.textContent} · Kraft`;
}

function showFailure(error) {
  document.body.className = 'stale';
  showHealth('critical', 'This node does not answer', error.name === 'Error' ? error.message : 'Retrying. Every other node serves the same console.');
}

function drawSummary() {
  const {problems, totals, quorum} = overview, [worst] = problems;
  const links = problems.map(problem => el('a', {href: `#${problem.table}`}, problem.message));
  const repairs = totals.repairs ? [el('a', {href: '#brokers'}, `Damage was repaired ${totals.repairs > 1 ? `${count(totals.repairs)} times` : 'once'}`)] : [];
  if (worst) showHealth(worst.severity, ...links, ...worst.command ? [command(worst.command)] : []);
  else showHealth('good', 'The cluster is healthy', 'Every node is up and every replica is in sync.', ...repairs);
  const total = (label, value, className = '') => el('div', {class: className}, el('dt', {}, label), el('dd', {}, value));
  const share = (label, part, whole) => total(label, `${part} / ${whole}`, part < whole ? 'warning' : '');
  patch(byId('totals'), [
    share('Brokers', totals.brokers_up, totals.brokers),
    quorum ? share('Controllers', quorum.caught_up, quorum.voters) : total('Controllers', '?', 'critical'),
    total('Topics', count(totals.topics)), total('Partitions', count(totals.partitions)), total('Groups', count(totals.groups)),
    total('Stored', totals.size === null ? '–' : bytes(totals.size))]);
  byId('source').textContent = `Live from node ${overview.node}`;
  byId('cluster').textContent = `Kraft ${overview.version} · cluster ${overview.cluster_id ?? '–'}`;
}

const PLOTS = [['Produced', 'bytes_in', rate], ['Consumed', 'bytes_out', rate], ['Records', 'records_in', value => `${count(value)}/s`]];

function plot([label, field, format]) {
  const last = traffic.at(-1), length = Math.max(60000, last ? last.time - traffic[0].time : 0);
  const x = point => 100 - 100 * (last.time - point.time) / length;
  const picked = pointer === null ? null : traffic.find(point => x(point) >= pointer);
  const picture = curve(traffic.map(point => [x(point), point[field]]));
  if (picked) picture.append(svg('path', {class: 'line cursor', d: `M${x(picked)} 0V100`}));
  const caption = el('figcaption', {},
    span('', label), span('', picked ? new Date(picked.time).toLocaleTimeString() : `last ${Math.round(length / 60000)} min`),
    el('b', {}, last ? format((picked ?? last)[field]) : '–'), span('', `peak ${format(Math.max(0, ...traffic.map(point => point[field])))}`));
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
    drawPlots();
    for (const card of cards) await card.load(); // one after the other, so that a page needs one connection
  } catch (error) {
    showFailure(error);
  }
  clearTimeout(timer);
  timer = setTimeout(refresh, POLL_MS);
}

const DETAILS = new Map([['topic', ['partitions', 'groups']], ['group', ['groups', 'offsets', 'members']]]);

function navigate() {
  const [[page, name] = ['']] = new URLSearchParams(location.hash.slice(1));
  const details = DETAILS.get(page), brief = !details && !Object.hasOwn(TABLES, page);
  const names = details ?? (brief ? ['brokers', 'quorum', 'topics', 'groups', 'moves', 'disks'] : [page]);
  cards = names.map(table => new Card(table, details ? {[page]: name} : {}, brief));
  byId('cards').replaceChildren(...cards.map(card => card.node));
  if (details) byId('cards').prepend(el('h2', {class: 'title'}, span('soft', `${page === 'topic' ? 'Topic' : 'Group'} `), el('bdi', {}, name)));
  byId('cards').className = brief ? 'overview' : '';
  byId('plots').hidden = !brief;
  for (const a of document.querySelectorAll('nav a')) a.setAttribute('aria-current', a.hash.slice(1) === (details ? `${page}s` : page));
  scrollTo(0, 0);
  refresh();
}

byId('plots').onpointermove = byId('plots').onpointerleave = followPointer;
document.onvisibilitychange = refresh;
window.onhashchange = navigate;
navigate();
