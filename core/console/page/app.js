// SPDX-License-Identifier: Apache-2.0
// The console's pages: polls api/v1, draws the summary, and chooses the plots and the tables.

const POLL_MS = 2000, HISTORY_MS = 600000, OTHER_CONSOLES_MAX = 5;

// ---- health, totals and plots

let overview = {}, traffic = [], cards = [], timer;
let subject = null; // of a broker's, topic's or group's page: {kind, name, history}
let recordsPanel = null;

function showHealth(className, headline, ...details) {
  byId('health').className = className;
  patch(byId('health'), [el('h1', {}, headline), ...details.map(detail => el('p', {}, detail))]);
  document.title = `${byId('health').firstChild.textContent} · Kraft${overview.cluster_id ? ` ${overview.cluster_id}` : ''}`;
}

const isLoopback = host => /^(localhost|::1|127\.[\d.]+)$/.test(host);

// A console on the loopback address of another machine gets no link, which would lead to the viewer's own machine.
function otherConsole({node, host, port, tls, machine}) {
  const url = `${tls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${port}/`;
  const place = isLoopback(host) && !isLoopback(machine) ? `${visible(url)} on ${visible(machine)}` : el('a', {href: url + location.hash}, visible(url));
  return span('urgent', `Node ${node}: `, place);
}

function showFailure(error) {
  const others = (overview.other_consoles ?? []).slice(0, OTHER_CONSOLES_MAX).map(otherConsole);
  const advice = others.length ? 'These nodes serve the same console. Behind a tunnel, a proxy or a container’s published port, use the address that leads to them.'
    : 'Every other node with an http.listener serves the same console.';
  document.body.className = 'stale';
  byId('source').textContent = overview.time ? `Node ${overview.node} last answered at ${moment(overview.time)}` : '';
  showHealth('critical', 'This node does not answer', span('urgent', error instanceof Refusal ? error.message : `Retrying. ${advice}`), ...others);
}

const atLeast = (whole, part, format) => whole !== null ? format(whole) : part ? `≥ ${format(part)}` : '?';

function drawSummary() {
  const problems = overview.problems_by_node ?? overview.problems_by_rack ?? overview.problems, [worst] = problems;
  const {totals, quorum} = overview, tiered = totals.remote_size_reported !== null;
  const links = problems.map(problem => el('a', {href: `#${problem.table}`, title: `${problem.detail}\nNext: ${problem.next}`}, problem.message));
  const repairs = totals.repairs ? [el('a', {href: '#brokers'}, `Damage was repaired ${totals.repairs > 1 ? `${count(totals.repairs)} times` : 'once'}`)] : [];
  const others = links.slice(1).map(other => span('', 'Also: ', other));
  const isNodeDown = totals.brokers_up < totals.brokers || quorum?.caught_up < quorum?.voters; // the sentence then says whether writes succeed
  const survival = overview.survival ? [span(isNodeDown ? 'survival urgent' : 'survival', `${overview.survival.message.replace(/^./, first => first.toUpperCase())}.`)] : [];
  if (worst) showHealth(worst.severity, links[0], `Next: ${worst.next}`, ...worst.command ? [command(worst.command)] : [], ...survival, ...others);
  else showHealth('good', 'The cluster is healthy', 'Every node is up and every replica is in sync.', ...survival, ...repairs);
  const total = (label, value, className = '') => el('div', {class: className}, el('dt', {}, label), el('dd', {}, value));
  const share = (label, part, whole) => total(label, `${part} / ${whole}`, part < whole ? 'warning' : '');
  patch(byId('totals'), [
    share('Brokers', totals.brokers_up, totals.brokers),
    quorum ? share('Controllers', quorum.caught_up, quorum.voters) : total('Controllers', totals.voters ? `${totals.voters_answering} / ${totals.voters}` : '?', 'critical'),
    total('Topics', count(totals.topics)), total('Partitions', count(totals.partitions)),
    total('Groups', atLeast(totals.groups, totals.groups_reported, count)), total('Stored', atLeast(totals.size, totals.size_reported, bytes)),
    ...overview.backup ? [total('Last backup', el('span', {title: overview.backup.location}, `${duration(overview.backup.age_ms)} ago`))] : [],
    ...tiered ? [total('Remote', atLeast(totals.remote_size, totals.remote_size_reported, bytes))] : []]);
  byId('tiers-link').hidden = !tiered;
  byId('mirrors-link').hidden = !totals.mirrors;
  byId('source').textContent = `Live from node ${overview.node}`;
  patch(byId('cluster'), [span('soft', 'Cluster '), el('b', {}, overview.cluster_id ?? '–')]);
  byId('version').textContent = `Kraft ${overview.version}`;
}

const fact = (value, format, label) => span('', el('b', {}, value === null ? '?' : format(value)), ` ${label}`);
const counted = (value, noun) => fact(value, count, value === 1 ? noun : `${noun}s`);
const rateFacts = row => row.bytes_in === null ? [] : [fact(row.bytes_in, rate, 'in'), fact(row.bytes_out, rate, 'out')];

// A plot is [label, field, format, a lower field to draw as a second line].
const TRAFFIC_PLOTS = [['Produced', 'bytes_in', rate], ['Consumed', 'bytes_out', rate], ['Records', 'record_rate', value => `${count(value)}/s`]];
const NODE_PLOTS = [...TRAFFIC_PLOTS, ['Produce p99', 'produce_p99_us', latency, 'produce_p50_us'], ['Fetch p99', 'fetch_p99_us', latency]];
const PLOT_HINTS = {
  produce_p99_us: 'From the request to its response, with the wait for replicas. The dotted line is the median.',
  fetch_p99_us: 'The time to answer a consumer, without its wait for new records.',
};

// The pages about one thing. `tabs` lists the tables of each tab.
const SUBJECTS = {
  broker: {
    tabs: {overview: ['disks', 'clients', 'partitions'], config: ['broker-configs']}, plots: NODE_PLOTS, buttons: () => [],
    facts: row => [state(row.state), span('', row.address), ...row.rack ? [span('', `rack ${row.rack}`)] : [], counted(row.leaders, 'leader'),
      counted(row.replicas, 'replica'), fact(row.size, bytes, 'stored'), span('', 'restart: ', restart(row.restart, row)),
      fact(row.uptime_ms, duration, 'up'), fact(row.load_percent, percent, 'load'), ...row.wait_ms === null ? [] : [fact(row.wait_ms, duration, 'replication wait')]],
  },
  topic: {
    tabs: {overview: ['partitions', 'writers', 'readers', 'groups', 'offsets', 'shares'], records: [], config: ['configs']}, buttons: topicButtons,
    plots: [...TRAFFIC_PLOTS, ['Largest lag', 'lag', count]],
    facts: row => [state(row.state), counted(row.partitions, 'partition'), counted(row.replication_factor, 'replica'), counted(row.records, 'record'),
      fact(row.size, bytes, 'stored'), ...row.remote_size === null ? [] : [el('a', {href: `#tiers&search=${row.topic}`}, fact(row.remote_size, bytes, 'remote'))],
      ...row.protected ? [el('a', {href: hashOf({topic: row.topic, tab: 'config'})}, el('b', {}, 'protected'))] : [], ...retentionFacts(row), ...rateFacts(row)],
  },
  group: {
    tabs: {overview: ['group-topics', 'members', 'offsets', 'shares', 'rebalances']}, plots: [['Lag', 'lag', count]], buttons: groupButtons,
    facts: row => [state(row.state), span('', `${row.protocol} protocol`), counted(row.members, 'member'), counted(row.topics, 'topic'),
      span('', 'lag ', el('b', {}, atLeast(row.lag, row.lag_reported, count))), ...row.lag_ms === null ? [] : [fact(row.lag_ms, duration, 'behind')],
      ...row.outlook === null ? [] : [outlook(row.outlook, row)], fact(row.read_rate, perSecond, 'read'), fact(row.write_rate, perSecond, 'written'),
      ...row.rebalances_last_hour ? [span('', counted(row.rebalances_last_hour, 'rebalance'), ' in the last hour')] : [],
      ...row.commit_age_ms === null ? [] : [span('', 'last commit ', el('b', {}, recently(row.commit_age_ms)))],
      span('', 'coordinator ', brokerLink(row.coordinator))],
  },
};

async function loadSubject(shown) {
  const {kind, name} = shown, {facts} = SUBJECTS[kind];
  const {rows: [row], complete} = await get(`${kind}s`, {[kind]: name});
  if (!byId('plots').hidden) shown.history = row ? (await get('history', {[kind]: name})).points : [];
  if (shown !== subject) return;
  const withoutRow = complete ? [span('state critical', 'does not exist')] : [];
  patch(byId('facts'), row ? facts(row) : withoutRow);
  byId('actions').hidden = !row;
}

// ---- polling and navigation

async function refresh() {
  if (document.hidden) return;
  try {
    const joined = overview.traffic_joined;
    overview = await get('overview', {since: traffic.at(-1)?.time ?? 0});
    if (traffic.length && overview.traffic_joined !== joined) traffic = (await get('overview')).traffic; // a late broker has brought its past
    const newest = traffic.at(-1)?.time ?? 0;
    traffic = [...traffic, ...overview.traffic.filter(point => point.time > newest)].filter(point => point.time > overview.time - HISTORY_MS);
    if (!viewer.ways || document.body.className || !overview.quorum) await viewer.explore(); // the node may have restarted
    document.body.className = '';
    drawSummary();
    loadDay();
    if (subject) await loadSubject(subject);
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

const capital = text => text[0].toUpperCase() + text.slice(1);

function heading(kind, name, tab) {
  const {tabs, buttons} = SUBJECTS[kind], keys = Object.keys(tabs);
  const links = keys.map(key => el('a', {href: hashOf({[kind]: name, tab: key === 'overview' ? undefined : key}), 'aria-current': key === tab}, capital(key)));
  return [el('h2', {class: 'title'}, span('soft', `${capital(kind)} `), el('bdi', {}, visible(name))), el('div', {id: 'facts'}),
    el('div', {class: 'toolrow'}, el('nav', {class: 'tabs', 'aria-label': capital(kind)}, ...keys.length > 1 ? links : []), el('div', {id: 'actions'}, ...buttons(name)))];
}

function drawPage() {
  const parameters = new URLSearchParams(location.hash.slice(1)), [[page, name] = ['']] = parameters;
  const tabs = Object.hasOwn(SUBJECTS, page) && (page !== 'broker' || /^\d{1,9}$/.test(name)) ? SUBJECTS[page].tabs : {};
  const tab = Object.hasOwn(tabs, parameters.get('tab')) ? parameters.get('tab') : 'overview';
  const details = tabs[tab], brief = !details && !Object.hasOwn(TABLES, page) && page !== 'autopilot';
  const own = [page, ...TABLES[page]?.beside ?? []];
  const names = details ?? (brief ? ['brokers', 'quorum', 'topics', 'groups', 'shares', 'moves', 'disks'] : own);
  subject = !details ? null : subject?.kind === page && subject.name === name ? subject : {kind: page, name, history: []};
  cards = names.map(table => table === 'autopilot' ? new AutopilotPanel() : new Card(table, details ? {[page]: name} : {}, brief, details || brief ? null : parameters));
  recordsPanel?.close();
  recordsPanel = tab === 'records' ? new RecordsPanel(name, parameters) : null;
  byId('heading').replaceChildren(...details ? heading(page, name, tab) : []);
  byId('cards').replaceChildren(...[...cards, recordsPanel].filter(Boolean).map(card => card.node));
  byId('cards').className = brief ? 'overview' : '';
  byId('summary').classList.toggle('short', !brief);
  byId('summary').classList.toggle('subject', Boolean(details));
  byId('plots').hidden = byId('spans').hidden = !brief && !(details && tab === 'overview');
  const section = details ? `${page}s` : Object.keys(TABLES).find(table => TABLES[table].beside?.includes(page)) ?? page;
  for (const a of document.querySelectorAll('header nav a')) a.setAttribute('aria-current', a.hash.slice(1) === section);
  document.querySelector('header [aria-current=true]')?.scrollIntoView({block: 'nearest', inline: 'center'});
  scrollTo(0, 0);
  loadDay();
  drawPlots();
  refresh();
}

const navigate = () => keepingFocus(drawPage);

function pressKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog')) return;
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
byId('span-minutes').onclick = () => chooseSpan(false);
byId('span-day').onclick = () => chooseSpan(true);
document.onvisibilitychange = refresh;
document.onkeydown = pressKey;
window.onresize = () => {
  fitTables();
  recordsPanel?.measureColumns();
};
viewer.onchange = navigate;
window.onhashchange = () => {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  navigate();
};
navigate();
