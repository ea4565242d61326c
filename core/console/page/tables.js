// SPDX-License-Identifier: Apache-2.0
// The console's tables: their columns, how values look in them, and the card that loads and draws one.

const PAGE_ROWS = 50, OVERVIEW_ROWS = 8, PHONE_ROWS = 4;
const UNBROKEN_CHARACTERS = 24; // longer sentences may wrap, and on a phone longer names
const OVERLONG_CHARACTERS = 32; // a longer name moves above its row rather than push columns out
const WORD_CHARACTERS = 48; // a longer word would leave its sentence's row no room
const TREND_POINTS_MIN = 3;
const FRESH_ERROR_MS = 60000;
const ENTRIES_PAUSE_MS = 10000; // each look at the history has all brokers list their directories

const ago = time => `${duration(Math.max(0, overview.time - time))} ago`;

const TONES = {
  good: ['up', 'tiered', 'healthy', 'online', 'Stable', 'leader', 'answers', 'allow', 'CompleteCommit', 'mirroring', 'copying'],
  warning: ['under-replicated', 'no store', 'unreachable', 'low', 'behind', 'CompleteAbort', 'retrying', 'paused'],
  critical: ['down', 'failing', 'offline', 'under min ISR', 'full', 'no answer', 'deny', 'stopped'],
  idle: ['Empty', 'frozen', 'drained', 'observer', 'follower', 'promoted', 'unknown'],
};
const STATE_WORDS = new Map(Object.entries({PreparingRebalance: 'rebalancing', CompletingRebalance: 'rebalancing', Ongoing: 'open',
  PrepareCommit: 'committing', PrepareAbort: 'aborting', CompleteCommit: 'committed', CompleteAbort: 'aborted'}));
const tone = name => Object.keys(TONES).find(key => TONES[key].includes(name)) ?? 'busy';
const state = name => name === 'healthy' && !overview.quorum ? span('state idle', 'was healthy')
  : span(`state ${tone(name)}`, STATE_WORDS.get(name) ?? name[0].toLowerCase() + name.slice(1));
function nameClass(value) {
  const {length} = String(value);
  return `name${length > UNBROKEN_CHARACTERS ? ' long' : ''}${length > OVERLONG_CHARACTERS ? ' overlong' : ''}`;
}
const titled = (value, title) => el('span', {class: nameClass(value), title}, visible(String(value)));
const text = value => titled(value, value);

// A sentence wraps between its words. A browser would also break a name in it at a dash.
function prose(sentence, title = '') {
  const words = visible(sentence).split(/( )/).map(word => word.includes('-') && word.length <= WORD_CHARACTERS ? span('word', word) : word);
  return span('prose', el('span', {class: nameClass(sentence), title}, ...words));
}
const sentenceCell = sentence => prose(sentence);
const host = address => text(address.replace(/^\//, '')); // Kafka's protocol has the slash of Java's addresses
const link = kind => name => el('a', {class: nameClass(name), title: name, href: `#${new URLSearchParams({[kind]: name})}`}, visible(name) || '(empty)');
// In a healthy partition, a replica is out of sync only because of a move.
const chips = (ids, {isr = ids, state}) => ids.length ? span('', ...ids.map(id => span(`chip ${isr.includes(id) || state === 'healthy' ? 'idle' : 'critical'}`, id))) : '–';
const word = name => name.toLowerCase().replaceAll('_', ' ');
const command = line => el('code', {class: 'command'}, line);
const brokerLink = id => el('a', {href: hashOf({broker: id})}, String(id));

// For bash and zsh. Invisible characters are written as bytes, so that the command shows all that it does.
function shellWord(word) {
  const escaped = text => Array.from(new TextEncoder().encode(text), byte => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
  if (/^[\w.-][\w.:,=@/+-]*$/.test(word)) return word;
  return `'${word.replace(/(['\\])|[\p{C}\p{Zl}\p{Zp}]+/gu, (text, sign) => sign ? `'\\${sign}'` : `'$'${escaped(text)}''`)}'`;
}

function bar(part, whole, className) {
  const percent = whole ? Math.min(100, Math.round(100 * part / whole)) : 100, filled = el('i');
  filled.style.width = `${percent}%`;
  return span(className, span('bar', filled), `${percent}%`);
}

// `points` are [x from 0 to 100, value]. The vertical axis starts at zero.
function curve(points, peak = 0) {
  const top = Math.max(1, peak, ...points.map(point => point[1]));
  const at = (x, value) => `${x.toFixed(2)} ${(94 - 88 * value / top).toFixed(1)}`;
  const segment = ([x0, from], [x1, to]) => `C${at(x0 + (x1 - x0) / 3, from)} ${at(x1 - (x1 - x0) / 3, to)} ${at(x1, to)}`;
  const line = points.map((point, i) => i ? segment(points[i - 1], point) : at(...point)).join('');
  const paths = points.length < 2 ? [] : [
    svg('path', {class: 'area', d: `M${points[0][0]} 94L${line}V94Z`}), svg('path', {class: 'line', d: `M${line}`})];
  return svg('svg', {viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': true}, ...paths);
}

function trend(values) {
  const points = values.map((value, i) => [100 * i / (values.length - 1), value]).filter(([, value]) => value !== null);
  return points.length < TREND_POINTS_MIN ? span('soft unknown', '–') : curve(points);
}

function restart(advice, {restart_offline: offline, restart_under_min_isr: refusing}) {
  if (advice !== 'safe') return advice === 'start' ? span('state critical', 'start it') : span('state busy', 'not safe now');
  if (offline) return span('state warning', `${plural(offline, 'partition goes', 'partitions go')} offline`);
  return refusing ? span('state warning', `${plural(refusing, 'partition refuses', 'partitions refuse')} acks=all`) : span('soft', 'safe');
}

function voterRole(role, {caught_up: caughtUp, online, answers, error}) {
  if (role === 'voter') return el('span', {title: error ?? ''}, state(answers ? 'answers' : 'no answer'));
  if (!online) return el('span', {title: 'The leader does not hear from it.'}, state('down'));
  return state(caughtUp ? role : 'behind');
}

const deadLetters = (pending, {dead_letter_error: error}) =>
  error ? el('span', {class: 'state warning', title: error}, `${count(pending)} blocked`) : span('soft', pending ? `${count(pending)} waiting` : '–');

function configValue(value, {name}) {
  const number = /^-?\d+$/.test(value) ? Number(value) : NaN, isTime = name.endsWith('.ms');
  let meaning = '';
  if (number >= 2 ** 62 || (number === -1 && name.startsWith('retention.'))) meaning = 'no limit';
  else if (number >= 1000 && (isTime || name.endsWith('.bytes'))) meaning = isTime ? configTime(number) : configBytes(number);
  return span('prose', span(`${nameClass(value)} mono`, value), span('soft aside', meaning));
}

// ---- tables. A column is [label, field, format, shown in the overview].

const offsetLink = (at, {topic, partition}) =>
  el('a', {href: hashOf({topic, tab: 'records', partition, from: 'offset', at}), title: 'Show the records from here'}, count(at));
const percent = value => `${value}%`;
const NUMERIC = [percent, latency, count, bytes, rate, duration, configTime, offsetLink];
const unlisted = rows => `${rows} may be missing: a coordinator has not reported, or has too many to list.`;
const TOPIC = ['Topic', 'topic', link('topic')], PARTITION = ['Partition', 'partition', String], STATE = ['State', 'state', state];
const SIZE = ['Size', 'size', bytes], TRAFFIC = [['In', 'bytes_in', rate], ['Out', 'bytes_out', rate]];
const RECORD_RATE = ['Records/s', 'record_rate', count, false];
const LAG = [['Lag', 'lag', count], ['Time lag', 'lag_ms', duration]];
const MIRROR_LAG = [['Lag', 'lag_records', count], LAG[1]];
const CONFIG = [['Key', 'name', (name, row) => titled(name, row.description ?? '')], ['Value', 'value', configValue],
  ['Set by', 'source', source => source === 'default' ? span('soft', source) : span('state busy', source === 'node' ? 'this node' : source)]];
// A column of such cells has the label and the field of its second line as a fifth item.
const twoLines = (first, second) => span('lines', first, span('soft', second));
const clientName = (id, row) => twoLines(span('', text(visible(id) || '(no id)'), ...row.node ? [span('state idle aside', 'node')] : [],
  ...row.connections ? [] : [span('state idle aside', 'has left')],
  ...row.throttled ? [el('span', {class: 'state warning aside', title: `Paused for ${duration(row.throttle_ms)} in all`}, 'throttled')] : []), text(row.software ?? ''));
const CLIENT = [['Client', 'client_id', clientName, true, ['Software', 'software']], ['User', 'user', (user, row) => twoLines(text(user), row.host), true, ['Host', 'host']]];
const lastError = (error, {last_error_age_ms: age, last_error_api: api, last_error_topic: topic}) =>
  twoLines(span(`state ${age < FRESH_ERROR_MS ? 'critical' : 'idle'}`, error), text([api, topic && visible(topic), recently(age)].filter(Boolean).join(' · ')));
const REQUEST_RATE = ['Requests/s', 'request_rate', count], WRITES = [['Records/batch', 'batch_records', count], ['Latency', 'latency_us', latency]];
const REFUSALS = [['Refused', 'refusals', count], ['Last error', 'last_error', lastError]];
const withTotal = field => (value, row) => twoLines(rate(value), el('span', {title: 'In all'}, bytes(row[field])));
const CLIENT_TRAFFIC = [['In', 'bytes_in', withTotal('total_in'), true, ['Total in', 'total_in']],
  ['Out', 'bytes_out', withTotal('total_out'), true, ['Total out', 'total_out']]];
NUMERIC.push(...CLIENT_TRAFFIC.map(([, , format]) => format));
const UNLISTED_CLIENTS = 'Clients may be missing: a broker has not reported them, or has too many to list.';
const recently = ms => ms < 2000 ? 'now' : `${duration(ms)} ago`;

const expired = records => records ? el('span', {class: 'state warning', title: 'Deleted before the group read them'}, count(records)) : span('soft', '–');

const perSecond = value => `${count(value)}/s`;
function quotaText(value, quota) {
  if (quota.endsWith('byte_rate')) return rate(value);
  return quota.endsWith('percentage') ? `${count(value)}%` : perSecond(value);
}
const quotaValue = (value, {quota}) => el('span', {title: value}, quotaText(value, quota));
const STUCK = 'Other partitions move. The consumer may fail on this record, or wait for an open transaction.';
const committedLink = (at, row) => row.stuck ? span('', el('span', {class: 'state warning', title: STUCK}, 'stuck'), ' ', offsetLink(at, row)) : offsetLink(at, row);
NUMERIC.push(perSecond, quotaValue, committedLink);
const PROGRESS = [['Read', 'read_rate', perSecond, false], ['Written', 'write_rate', perSecond, false]];
const OUTLOOK_TONES = {'caught up': 'good', 'keeping up': 'good', 'catching up': 'busy'};
const outlook = (name, {catch_up_ms: ms}) => span(`state ${OUTLOOK_TONES[name] ?? 'warning'}`, ms ? `catches up in ${duration(ms)}` : name);
const ABANDONED = 'No member reads this topic, so it is not in the lag of the group.';
const abandonedMark = ({group, topic}) => el('span', {class: 'state idle aside',
  title: `${ABANDONED} To drop its offsets: ${adminCommand('groups', 'delete-offsets', option('group', group), option('topic', topic))}`}, 'abandoned');
const GROUP_TOPIC = ['Topic', 'topic', (topic, row) => row.abandoned ? span('', link('topic')(topic), abandonedMark(row)) : link('topic')(topic)];
// The members of one service share a client id, so the end of the member id tells them apart.
const owner = (client, {member_id: id}) => span('', titled(client, id), el('span', {class: 'soft aside', title: id}, `…${visible(id.slice(-6))}`));

function mirrorState(name, {source_reached: reached, problem, stopped}) {
  if (name !== 'mirroring') return state(name);
  if (!reached) return problem ? span('state critical', 'source not reached') : span('state busy', 'connecting');
  return problem || stopped ? span('state warning', name) : state(name);
}

// A mirror that has never reached its source has no partitions, so its lag adds up to zero.
const ifReached = format => (lag, row) => row?.source_reached === false ? span('soft unknown', '–') : format(lag);
const WHOLE_MIRROR_LAG = MIRROR_LAG.map(([label, field, format]) => [label, field, ifReached(format)]);
NUMERIC.push(...WHOLE_MIRROR_LAG.map(([, , format]) => format));

const RETENTION = [['Cleanup', 'cleanup_policy', policyName, false], ['Retention', 'retention_ms', retentionCell, false]];
const RELEASE = ['Release', 'release', String, false];

const TABLES = {
  brokers: {
    title: 'Brokers', beside: ['quorum', 'disks', 'moves', 'damage'], empty: 'No broker is registered.', command: () => 'brokers list',
    columns: [['ID', 'id', brokerLink], STATE, ['Address', 'address', (address, {id}) => el('a', {href: hashOf({broker: id})}, text(address))], ['Rack', 'rack', String], ['Leaders', 'leaders', count],
      ['Replicas', 'replicas', count], ...TRAFFIC, SIZE, ['Free', 'free', bytes, false],
      ['Uptime', 'uptime_ms', duration, false], ['Load', 'load_percent', percent, false], ['Replication wait', 'wait_ms', duration], ['Restart', 'restart', restart], RELEASE],
  },
  damage: {
    title: 'Damage and repairs', path: 'brokers', note: () => 'by broker', empty: 'No broker is registered.',
    columns: [['ID', 'id', brokerLink], ['Damaged', 'damaged_replicas', count], ['Repairs', 'repairs', count],
      ['Scrubbed', 'scrub_completed', ago], ['Scrubbing', 'scrub_percent', percent]],
  },
  quorum: {
    title: 'Quorum', empty: 'No active controller answers.', command: () => 'quorum describe',
    note: ({quorum}) => quorum ? `epoch ${quorum.epoch}` : 'no leader',
    columns: [['ID', 'id', String], ['Role', 'role', voterRole],
      ['Log end', 'log_end_offset', count, false], ...LAG, ['Problem', 'error', sentenceCell, false], RELEASE],
  },
  topics: {
    title: 'Topics', overviewOrder: '-rank', empty: 'There are no topics yet.', searchable: true, command: () => 'topics create --topic NAME --partitions 12',
    actions: () => [actionButton('Create a topic', createTopic, 'primary')],
    columns: [TOPIC, STATE, ['Partitions', 'partitions', count], ['Replicas', 'replication_factor', count], ...RETENTION,
      SIZE, ['Records', 'records', count], ...TRAFFIC, RECORD_RATE, ['Groups', 'groups', count, false], ['Slowest group', 'slowest_group', link('group')], LAG[0]],
  },
  partitions: {
    title: 'Partitions', empty: 'There are none to show.', searchable: true, note: (_, {topic, broker}) => !topic && !broker && 'unhealthy only',
    command: ({topic}) => topic ? `topics describe --topic ${shellWord(topic)}` : 'partitions explain --topic NAME --partition N',
    columns: [TOPIC, PARTITION, STATE, ['Leader', 'leader', brokerLink], ['Replicas', 'replicas', chips],
      ['Start offset', 'start_offset', count], ['End offset', 'end_offset', count], SIZE, ...TRAFFIC, RECORD_RATE],
  },
  groups: {
    title: 'Groups', empty: 'There are no groups.', searchable: true, partial: unlisted('Groups'),
    columns: [['Group', 'group', link('group')], STATE, ['Protocol', 'protocol', String, false], ['Coordinator', 'coordinator', String, false],
      ['Members', 'members', count], ['Topics', 'topics', count, false], ...LAG, ...PROGRESS, ['Outlook', 'outlook', outlook],
      ['Rebalances/h', 'rebalances_last_hour', count], ['Last commit', 'commit_age_ms', recently, false], ['Trend', 'lag_trend', trend]],
  },
  'group-topics': {
    title: 'Lag by topic', empty: 'No group reads a topic.', partial: unlisted('Topics'), optional: true,
    columns: [['Group', 'group', link('group')], GROUP_TOPIC, ['Partitions', 'partitions', count], ...LAG, ...PROGRESS, ['Outlook', 'outlook', outlook],
      ['Without a commit', 'uncommitted_partitions', count, false]],
  },
  rebalances: {
    title: 'Recent rebalances', empty: 'None is remembered.', partial: 'Rebalances may be missing: a coordinator has not reported them.',
    columns: [['Group', 'group', link('group')], ['When', 'time_ms', time => titled(ago(time), moment(time))],
      ['Generation', 'generation', String], ['Client', 'client_id', text], ['Host', 'host', host], ['Reason', 'reason', sentenceCell]],
  },
  members: {
    title: 'Members', empty: 'No members are listed.', searchable: true, partial: unlisted('Members'),
    command: ({group = 'NAME'}) => `groups describe --group ${shellWord(group)}`,
    columns: [['Client', 'client_id', text], ['Host', 'host', host], ['Member', 'member_id', text], ['Partitions', 'partitions', count],
      ['Assignment', 'assignment', sentenceCell]],
  },
  offsets: {
    title: 'Offsets', empty: 'No committed offsets are listed.', searchable: true, partial: unlisted('Offsets'),
    columns: [['Group', 'group', link('group')], GROUP_TOPIC, PARTITION, ['Committed', 'committed', committedLink], ['End offset', 'end_offset', count], ...LAG,
      ...PROGRESS, ['Expired', 'expired', expired, false], ['Owner', 'client_id', owner], ['Host', 'host', host]],
  },
  shares: {
    title: 'Share partitions', empty: 'No share group reads a topic.', searchable: true, partial: unlisted('Partitions'), optional: true,
    columns: [['Group', 'group', link('group')], TOPIC, PARTITION, ['Start', 'start_offset', offsetLink, false], ...LAG,
      ...PROGRESS, ['In flight', 'in_flight', count], ['Redelivered', 'redelivered', count], ['Oldest held', 'oldest_offset', offsetLink, false],
      ['Held by', 'client_id', (client, row) => titled(client, `${row.member_id} on ${host(row.host ?? '').textContent}`), false],
      ['Dead letters', 'dead_letters_pending', deadLetters]],
  },
  configs: {
    title: 'Config', empty: 'There is no such topic.', searchable: true,
    command: ({topic = 'NAME'}) => `configs alter --topic ${shellWord(topic)} --set KEY=VALUE`,
    columns: [...CONFIG, ['', 'name', configButtons]],
  },
  'broker-configs': {
    title: 'Config', empty: 'There are none to show.', searchable: true, columns: CONFIG,
    command: ({broker = 'ID'}) => `configs describe --broker ${shellWord(broker)}`,
  },
  clients: {
    title: 'Clients', empty: 'No client is connected.', searchable: true, partial: UNLISTED_CLIENTS, command: () => 'clients list',
    columns: [...CLIENT, ['Brokers', 'brokers', chips], ...CLIENT_TRAFFIC, REQUEST_RATE, ...WRITES, ...REFUSALS,
      ['Last request', 'idle_ms', (ms, row) => twoLines(recently(ms), row.connections ? `open ${duration(row.age_ms)}` : ''), true, ['Connected', 'age_ms']]],
  },
  writers: {
    title: 'Writers', path: 'clients', empty: 'No connected or recent client has written to this topic.', partial: UNLISTED_CLIENTS,
    command: ({topic = 'NAME'}) => `clients list --topic ${shellWord(topic)}`,
    columns: [...CLIENT, CLIENT_TRAFFIC[0], ['Records', 'records', count], REQUEST_RATE, ...WRITES, ...REFUSALS, ['Last write', 'idle_ms', recently]],
  },
  readers: {
    title: 'Readers', empty: 'No connected or recent client has fetched this topic.', partial: UNLISTED_CLIENTS, optional: true,
    command: ({topic = 'NAME'}) => `clients list --topic ${shellWord(topic)}`,
    columns: [...CLIENT, CLIENT_TRAFFIC[1], REQUEST_RATE, ...REFUSALS, ['Last fetch', 'idle_ms', recently]],
  },
  transactions: {
    title: 'Transactions', empty: 'No producer uses a transactional id.', searchable: true, command: () => 'txn list',
    partial: unlisted('Transactions'),
    columns: [['Transactional id', 'transactional_id', text], STATE, ['Open for', 'open_ms', duration], ['Timeout', 'timeout_ms', configTime],
      ['Partitions', 'partitions', count], ['Topics', 'topics', sentenceCell], ['Last change', 'idle_ms', ms => `${duration(ms)} ago`],
      ['Producer', 'producer_id', (id, row) => `${id}, epoch ${row.producer_epoch}`], ['Coordinator', 'coordinator', String]],
  },
  users: {
    title: 'Users', empty: 'There are no SCRAM users. Those who log in by other means are not stored in the cluster.', searchable: true, command: () => 'users list',
    note: (_, __, total) => total && plural(total, 'credential'), // a user has one for each mechanism
    columns: [['User', 'user', text], ['Mechanism', 'mechanism', String], ['Iterations', 'iterations', count]],
  },
  quotas: {
    title: 'Quotas', empty: 'There are no quotas.', searchable: true, command: () => 'quotas list',
    columns: [['User', 'user', text], ['Client', 'client_id', text], ['IP', 'ip', text], ['Quota', 'quota', String], ['Limit on each broker', 'value', quotaValue]],
  },
  acls: {
    title: 'ACLs', empty: 'There are no ACLs.', searchable: true, command: () => 'acls list',
    actions: () => [actionButton('Add an ACL', () => editAcl(), 'primary')],
    columns: [['Principal', 'principal', text], ['Permission', 'permission', name => state(word(name))], ['Operation', 'operation', word],
      ['Type', 'resource_type', word], ['Resource', 'resource', text], ['Pattern', 'pattern', word], ['Host', 'host', text], ['', 'principal', aclButtons]],
  },
  history: {
    title: 'History', path: 'entries', beside: ['timeline'], empty: 'Nothing was deleted or lost.', searchable: true, command: () => 'history',
    partial: 'The files of brokers that do not answer are missing.', pauseMs: ENTRIES_PAUSE_MS,
    columns: [['ID', 'id', text], ['Time', 'time_ms', moment], ['What', 'what', (what, {next}) => prose(what, forConsole(next))], ['By', 'by', by => text(by || '–')],
      ['Kept', 'bytes', bytes], ['Undo', 'state', undoState], ['', 'id', entryButtons]],
  },
  timeline: {
    title: 'Timeline', empty: 'No change that you may see is recorded.', searchable: true, command: () => 'history --since 12h',
    columns: [['Time', 'time_ms', moment], ['Kind', 'kind', kind => span(`state ${kind === 'gap' ? 'warning' : 'idle'}`, kind)],
      ['What', 'what', sentenceCell], ['By', 'by', by => text(visible(by))], ['Client', 'client_id', id => text(visible(id))],
      ['Host', 'host', text], ['Undo', 'entry', id => `entry ${id}`]],
  },
  moves: {
    title: 'Moves', empty: 'No replica is moving.', command: () => 'rebalance --status',
    note: ({plan}) => plan && `plan ${plan.state}, ${plan.moves_done} of ${plan.moves} done${plan.throttle ? `, limit ${rate(plan.throttle)}` : ''}`,
    columns: [TOPIC, PARTITION, ['Between', 'kind', kind => `${kind}s`], ['From', 'from', chips], ['To', 'to', chips], SIZE,
      ['Copied', 'copied', (copied, row) => bar(copied, row.size, 'busy')]],
  },
  tiers: {
    title: 'Tiered storage', empty: 'No partition is tiered.', searchable: true, command: () => 'tier status',
    partial: 'The partitions of brokers that do not answer are missing.',
    columns: [TOPIC, PARTITION, STATE, ['Leader', 'leader', String], ['Local', 'size', bytes], ['Remote', 'remote_size', bytes],
      ['Segments', 'remote_segments', count], ['Pending', 'pending_size', bytes], ['Upload lag', 'lag_ms', duration], ['Problem', 'error', sentenceCell]],
  },
  mirrors: {
    title: 'Mirrors', beside: ['mirrored', 'uncopied'], empty: 'This cluster mirrors no other.', command: () => 'mirror status', partial: 'A broker does not answer, so the lag may be larger.',
    columns: [['Mirror', 'mirror', text], ['State', 'state', mirrorState], ['Source', 'source', sentenceCell], ['Topics', 'topics', count], ['Partitions', 'partitions', count],
      ['Stopped', 'stopped', count], ...WHOLE_MIRROR_LAG, ['Source ahead', 'source_ahead', count], ['Problem', 'problem', sentenceCell]],
  },
  mirrored: {
    title: 'Mirrored partitions', empty: 'No partition is mirrored.', searchable: true, partial: 'Only its leader knows how far a partition is.',
    columns: [TOPIC, PARTITION, ['Mirror', 'mirror', text], STATE, ['Leader', 'leader', brokerLink], ['End offset', 'end_offset', count],
      ['Source end', 'source_end_offset', count], ...MIRROR_LAG, ['Skipped', 'skipped_records', count], ['Reason', 'reason', sentenceCell]],
  },
  uncopied: {
    title: 'Not copied', empty: 'Nothing is listed.', searchable: true, partial: 'Only one broker knows this list.',
    columns: [['Mirror', 'mirror', text], ['What', 'what', sentenceCell]],
  },
  disks: {
    title: 'Disks', empty: 'No broker has reported its disks.', partial: 'The disks of brokers that do not answer are missing.',
    command: () => 'log-dirs',
    columns: [['Broker', 'broker', brokerLink], ['Directory', 'path', text], STATE, ['Logs', 'size', bytes], ['Kept for undo', 'kept', bytes],
      ['Journal', 'journal', bytes], ['Free', 'free', bytes],
      ['Used', 'capacity', (capacity, row) => bar(row.state === 'full' ? capacity : capacity - row.free, capacity, tone(row.state))]],
  },
};

const COLUMN_HINTS = {
  load_percent: 'The share of the time in which its busiest network thread has work.',
  wait_ms: 'How long leaders wait until this broker has copied a write.',
  restart: 'Whether this broker can be stopped now. It is not safe while replicas or controllers that would stand in for it are missing or behind.',
  outlook: 'Where the lag is heading, by how fast the group reads and its topics are written.',
  retention_ms: 'The age, or the size of a partition, from which old records are deleted. A topic that is only compacted has neither.',
  latency_us: 'The mean time that a broker takes to answer a write, with the wait for replicas.',
};

const alignment = format => NUMERIC.includes(format) ? 'number' : '';
const linesOf = ([label, field, , , second]) => [[label, field], ...second ? [second] : []];

// On a phone, a long table must not bury those below it.
function pageRows(name, brief, alone) {
  if (!alone && !name.endsWith('configs') && isPhone()) return PHONE_ROWS;
  return brief ? OVERVIEW_ROWS : PAGE_ROWS;
}

class Card {
  // `shared` is the hash of a page of tables, which keeps their searches and orders: #history&search=a&timeline.search=b.
  constructor(name, filter, brief, shared) {
    Object.assign(this, {name, filter, shared, type: TABLES[name], asked: 0, refused: false, dueAt: 0});
    this.prefix = shared?.keys().next().value === name ? '' : `${name}.`;
    const sort = this.type.columns.flatMap(linesOf).flatMap(([, field]) => [field, `-${field}`]).find(order => order === shared?.get(`${this.prefix}sort`)) ?? '';
    this.query = {offset: 0, limit: pageRows(name, brief, shared), sort, search: shared?.get(`${this.prefix}search`) ?? ''};
    this.usualOrder = (brief && this.type.overviewOrder) || '';
    this.columns = this.type.columns.filter(([, field, , always = true]) => (always || !brief) && !(field in filter));
    this.note = span('soft');
    this.headers = this.columns.map(column => this.header(column));
    this.body = el('tbody');
    this.order = this.orderChoice();
    this.table = el('div', {class: 'scroll', hidden: ''}, this.order, el('table', {}, el('thead', {}, el('tr', {}, ...this.headers)), this.body));
    this.table.fit = new TableFit(this.columns.map(([label, field, , always = true]) => label ? columnRank(field, !always) : Infinity));
    this.empty = el('p', {class: 'empty', hidden: ''});
    this.partial = el('p', {class: 'notice warning', hidden: ''}, this.type.partial ?? '');
    this.pager = el('div', {class: 'foot', hidden: ''}, el('span'), this.turner('Previous', -1), this.turner('Next', 1));
    const head = el('div', {class: 'head'}, el('h2', {}, this.type.title), this.note);
    if (this.type.searchable) head.append(this.searchBox());
    head.append(...this.type.actions?.() ?? []);
    this.node = el('section', {class: 'card', id: `table-${name}`}, head, this.partial, this.table, this.empty, this.pager);
    this.node.hidden = this.optional = Boolean(this.type.optional && !shared); // beside other tables, it shows only with rows
    if (!brief && this.type.command) this.node.append(el('div', {class: 'foot'}, command(`kraft-admin ${this.type.command(filter)}`)));
  }

  sorter([label, field], format) {
    const button = el('button', {value: field}, label), orders = alignment(format) ? [`-${field}`, field, ''] : [field, `-${field}`, ''];
    button.onclick = () => this.change({sort: orders[(orders.indexOf(this.query.sort) + 1) % orders.length]});
    return button;
  }

  header(column) {
    const [label, field, format] = column, [first, second] = linesOf(column).map(line => this.sorter(line, format));
    const lines = [format === trend || !label ? label : first];
    if (second) lines.push(el('br'), second);
    return el('th', {class: alignment(format), title: COLUMN_HINTS[field] ?? ''}, ...lines);
  }

  // Stands in for the headers while the table is a list.
  orderChoice() {
    const orders = this.columns.filter(([label, , format]) => label && format !== trend).flatMap(linesOf)
      .flatMap(([label, field]) => [[field, `${label} ↑`], [`-${field}`, `${label} ↓`]]);
    const select = fill(choice('order', [['', 'Sort by…'], ...orders], this.query.sort), {class: 'field order', 'aria-label': `Sort ${this.type.title}`}, []);
    select.onchange = () => this.change({sort: select.value});
    return select;
  }

  turner(label, direction) {
    const button = el('button', {}, label);
    button.onclick = () => this.change({offset: Math.max(0, this.query.offset + direction * this.query.limit)});
    return button;
  }

  searchBox() {
    const input = el('input', {type: 'search', placeholder: 'Search', maxlength: 250, value: this.query.search, 'aria-label': `Search ${this.type.title}`});
    input.oninput = () => this.change({search: input.value});
    return input;
  }

  change(query) {
    Object.assign(this.query, {offset: 0}, query);
    this.dueAt = 0;
    this.table.fit.forget();
    if (this.shared) this.share();
    this.load().catch(showFailure);
  }

  share() {
    for (const key of ['search', 'sort']) this.shared.set(this.prefix + key, this.query[key]);
    const [[page], ...others] = this.shared, kept = new URLSearchParams(others.filter(([, value]) => value)).toString();
    history.replaceState(null, '', `#${page}${kept && `&${kept}`}`);
  }

  async load() {
    if (this.refused || performance.now() < this.dueAt) return;
    const query = {...this.filter, ...this.query, sort: this.query.sort || this.usualOrder};
    const asked = ++this.asked, answer = await get(this.type.path ?? this.name, query).catch(error => this.refuse(error));
    if (asked !== this.asked || !answer) return;
    const {total, rows, complete} = answer;
    if (!rows.length && this.query.offset) return this.change({});
    if (this.type.pauseMs && !rows.some(row => row.state === 'undoing')) this.dueAt = performance.now() + this.type.pauseMs;
    keepingFocus(() => this.draw(total, rows, complete));
  }

  // Asking again would not help, and each denial is logged.
  refuse(error) {
    if (error.code === 'broker_unavailable') return void Object.assign(this.partial, {hidden: false, textContent: error.message});
    if (!viewer.isObstacle(error)) throw error;
    this.refused = true;
    this.node.replaceChildren(el('div', {class: 'head'}, el('h2', {}, this.type.title)), this.shared ? viewer.obstacle(error, this.type.title) : viewer.briefObstacle(error));
  }

  draw(total, rows, complete) {
    const unknown = (part, format) => part ? `≥ ${format(part)}` : span('soft unknown', '–');
    const {offset, limit, sort, search} = this.query, [range, previous, next] = this.pager.children;
    const cell = (row, [label, field, format], i) => el('td', {class: alignment(format) || naming(i, field), 'data-label': label},
      row[field] === null ? unknown(row[`${field}_reported`], format) : format(row[field], row));
    patch(this.body, rows.map(row => el('tr', {}, ...this.columns.map((column, i) => cell(row, column, i)))));
    const direction = sort.startsWith('-') ? 'descending' : 'ascending';
    for (const header of this.headers) {
      for (const button of header.querySelectorAll('button')) button.classList.toggle('unsorted', button.value !== sort.replace(/^-/, ''));
      header.setAttribute('aria-sort', header.querySelector('button:not(.unsorted)') ? direction : 'none');
    }
    this.note.textContent = this.type.note?.(overview, this.filter, total) || (total && complete ? count(total) : '');
    this.empty.textContent = search ? 'Nothing matches.' : this.type.empty;
    this.empty.hidden = total > 0 || (!complete && !search);
    if (this.optional) this.node.hidden = total === 0 && !search;
    this.partial.hidden = complete;
    this.table.hidden = total === 0;
    this.order.hidden = total < 2;
    if (this.order.value !== sort) this.order.value = sort;
    this.pager.hidden = total <= limit;
    range.textContent = `${count(offset + 1)}–${count(offset + rows.length)} of ${count(total)}`;
    previous.disabled = offset === 0;
    next.disabled = offset + limit >= total;
    fitTable(this.table);
  }
}
