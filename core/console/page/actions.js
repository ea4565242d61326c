// SPDX-License-Identifier: Apache-2.0
// The dialogs that change topics, groups and ACLs.

const SETTLE_MS = 3000, SETTLE_STEP_MS = 150, PREVIEW_ROWS = 200, LIST_ROWS_MAX = 500;
const INTERNAL_TOPICS = ['__consumer_offsets', '__transaction_state', '__share_group_state'];

// A change reaches this node a moment after it is made.
async function settle(table, query, isShown) {
  for (const end = Date.now() + SETTLE_MS; Date.now() < end; await new Promise(resume => { setTimeout(resume, SETTLE_STEP_MS); })) {
    const answer = await get(table, query).catch(() => null);
    if (!answer || isShown(answer.rows)) return;
  }
}

async function rowOf(table, query) {
  const {rows: [row]} = await get(table, query);
  if (!row) throw new Refusal('not_found', 'It does not exist any more.');
  return row;
}

function wholeNumber(input, label, min = 1) {
  if (input.value === '' && !input.validity.badInput) return undefined;
  if (!Number.isSafeInteger(input.valueAsNumber) || input.valueAsNumber < min) throw new Incomplete(`${label} must be a whole number${min >= 0 ? ` from ${min}` : ''}.`);
  return input.valueAsNumber;
}

const option = (name, value) => value !== undefined && [`--${name}`, value];

// The node says in a dry run what an action destroys.
const showImpact = ({destroys}) => destroys.flatMap(({text, undo, space, denied = []}) =>
  [notice('warning', visible([text, ...[undo, space].filter(Boolean).map(forConsole)].join(' '))), ...showDenied(denied)]);

const DENIED_SHOWN = 10;

function showDenied(rows) {
  const resource = ({resource_type: type, name, hidden}) => type === 'CLUSTER' ? ['the cluster']
    : name === null ? [hidden ? `a ${word(type)} that you may not describe` : `every ${word(type)}`] : [`the ${word(type)} `, quotedName(name)];
  const shown = rows.slice(0, DENIED_SHOWN).map(row => el('p', {}, quotedName(row.principal), ` at ${row.host}`,
    ...row.client_ids.length ? [' (', el('bdi', {}, visible(row.client_ids.join(', '))), ')'] : [], ` loses ${word(row.operation)} on `, ...resource(row), '.'));
  return rows.length > DENIED_SHOWN ? [...shown, el('p', {}, `The command with --dry-run lists ${count(rows.length - DENIED_SHOWN)} more.`)] : shown;
}

// ---- topics

const COMMON_CONFIGS = ['cleanup.policy', 'compression.type', 'delete.retention.ms', 'kraft.protected', 'max.message.bytes', 'min.insync.replicas',
  'retention.bytes', 'retention.ms', 'segment.bytes', 'segment.ms'];
// A lone M could mean months, and Mb megabits.
const TIME_UNITS = [[/^(ms|msecs?|millis|milliseconds?)$/i, 1], [/^(s|secs?|seconds?)$/i, 1e3], [/^(m|mins?|minutes?)$/i, 6e4], [/^(h|hrs?|hours?)$/i, 36e5],
  [/^(d|days?)$/i, 864e5], [/^(w|weeks?)$/i, 6048e5]];
const timeUnit = name => name === 'M' ? NaN : TIME_UNITS.find(([spelling]) => spelling.test(name))?.[1] ?? NaN;

function sizeUnit(name) {
  const [whole, prefix, binary] = /^(?:([kmgtKMGT])(i?))?(?:B|[Bb]ytes?)?$/.exec(name) ?? /^([kmgt])(i?)b$/.exec(name) ?? [];
  if (whole === undefined) return NaN;
  if (!prefix) return 1;
  return (binary ? 1024 : 1000) ** ('kmgt'.indexOf(prefix.toLowerCase()) + 1);
}

// Turns 7d, 1 hour 30 min or 1GB into the number that a key in .ms or .bytes takes, as kraft-admin does.
function withoutUnit(name, value) {
  const parts = [...value.matchAll(/(\d+(?:\.\d+)?) *([a-zA-Z]+) */gy)];
  let unit = null;
  if (name.endsWith('.ms')) unit = timeUnit;
  if (name.endsWith('.bytes') && parts.length === 1) unit = sizeUnit;
  if (!unit || !value || parts.map(([part]) => part).join('') !== value) return value;
  const sum = parts.reduce((total, [, number, spelled]) => total + number * unit(spelled), 0), whole = Math.floor(sum + 0.001);
  return Number.isSafeInteger(whole) && (whole > 0 || sum === 0) ? String(whole) : value;
}

// Whoever types a retention of 24 means hours or days, and 24 ms would erase the topic. So a number needs a unit unless it is
// large enough to be meant in the key's own. Each is [the key's ending, the least such number, likely units, the key's unit].
const RETENTION_UNITS = [['retention.ms', 36e5, ['h', 'd'], 'ms'], ['retention.bytes', 1e6, ['MB', 'GB'], 'B']];

// Takes a key and what was typed for it, and gives them as they are sent.
function configPair([name, value]) {
  const [, least, likely, own] = RETENTION_UNITS.find(([ending]) => name.endsWith(ending)) ?? [];
  if (Number(value) > 0 && Number(value) < least) throw new Incomplete(`Give ${name} a unit, such as ${likely.map(unit => value + unit).join(', ')} or ${value}${own}.`);
  return [name, withoutUnit(name, value)];
}

function configList(configs, names, focused) {
  const list = rowList('Configs', 'Add a config', configs, ([name, value] = ['', '']) => {
    const key = textInput('key', {value: name, list: 'config-names', placeholder: 'Key, such as segment.ms', 'aria-label': 'Key'});
    const input = textInput('value', {value, placeholder: 'Value, such as 7d or 1GB', 'aria-label': 'Value', ...name === focused ? {autofocus: ''} : {}});
    return {nodes: [key, input], read: () => (key.value || input.value) && [key.value.trim(), input.value.trim()]};
  });
  list.node.append(el('datalist', {id: 'config-names'}, ...names.map(value => el('option', {value}))));
  return {node: list.node, read() {
    const pairs = list.read(), unique = new Map(pairs);
    if (unique.has('') || unique.size < pairs.length) throw new Incomplete('Each config needs a key of its own.');
    return unique;
  }};
}

async function createTopic() {
  const {topic_defaults: defaults} = await get('overview', {since: overview.time ?? 0}), retention = retentionFields(defaults);
  const configs = configList([], COMMON_CONFIGS), number = name => textInput(name, {type: 'number', min: 1, placeholder: 'Default'});
  const counts = {partitions: number('partitions'), replication_factor: number('replicas')};
  return new ActionDialog({
    title: 'Create a topic', verb: 'Create',
    body: [labelled('Name', textInput('topic', {maxlength: 249})), fieldRow(labelled('Partitions', counts.partitions), labelled('Replicas', counts.replication_factor)),
      retention.node, configs.node],
    preview(result) {
      const isTold = result.partitions !== null, kept = retentionSentence(retentionWith(defaults, this.planned.actions[0].configs));
      for (const [key, input] of Object.entries(counts)) if (isTold && !input.value) input.placeholder = `Default: ${result[key]}`;
      const shape = isTold ? `The topic gets ${plural(result.partitions, 'partition')} with ${plural(result.replication_factor, 'replica')}. ` : '';
      return [el('p', {class: 'effect'}, shape + kept)];
    },
    plan(fields) {
      const topic = fields.topic.value.trim(), chosen = retention.read(), others = configs.read();
      const [twice] = chosen.find(([key]) => others.has(key)) ?? [];
      if (twice) throw new Incomplete(`${twice} is set both in its own field and among the configs.`);
      const pairs = [...chosen, ...others].map(configPair);
      const partitions = wholeNumber(fields.partitions, 'Partitions'), replicas = wholeNumber(fields.replicas, 'Replicas');
      if (!/^[\w.-]+$/.test(topic)) throw new Incomplete('A name consists of letters, digits, dots, dashes and underscores.');
      return {
        actions: [{action: 'create_topic', topic, partitions, replication_factor: replicas, configs: Object.fromEntries(pairs)}],
        command: adminCommand('topics', 'create', option('topic', topic), option('partitions', partitions), option('replication-factor', replicas),
          pairs.map(pair => option('config', pair.join('=')))),
      };
    },
    async done(_, __, [{topic}]) {
      await settle('topics', {topic}, rows => rows.length);
      location.hash = hashOf({topic});
      toast('good', 'Created ', quotedName(topic));
    },
  });
}

// `focused` is a key to edit, which the topic need not set yet.
async function configureTopic(topic, focused) {
  const {rows} = await get('configs', {topic, limit: LIST_ROWS_MAX}), pairOf = row => [row.name, row.value ?? ''];
  const own = new Map(rows.filter(row => row.source === 'topic').map(pairOf));
  const shown = rows.filter(row => own.has(row.name) || row.name === focused).map(pairOf);
  const configs = configList(shown.length ? shown : [undefined], rows.map(row => row.name), focused);
  return new ActionDialog({
    title: 'Configure the topic', verb: 'Save', preview: showImpact,
    body: [el('p', {}, 'These configs are set for ', quotedName(topic), '. Remove one to restore its default.'), configs.node],
    plan() {
      const wanted = configs.read(), isChange = ([name, value]) => own.get(name) !== value;
      const set = [...wanted].filter(isChange).map(configPair).filter(isChange), removed = [...own.keys()].filter(name => !wanted.has(name));
      const changes = [...set, ...removed.map(name => [name, null])];
      if (!changes.length) throw new Incomplete('Nothing is changed yet.');
      return {
        actions: [{action: 'alter_topic', topic, configs: Object.fromEntries(changes)}],
        command: adminCommand('topics', 'alter', option('topic', topic), set.map(pair => option('config', pair.join('='))), removed.map(name => option('delete-config', name))),
      };
    },
    async done() {
      await settle('configs', {topic, limit: LIST_ROWS_MAX}, now => JSON.stringify(now) !== JSON.stringify(rows));
      toast('good', 'Saved the configs of ', quotedName(topic));
    },
  });
}

async function addPartitions(topic) {
  const {partitions: before} = await rowOf('topics', {topic});
  return new ActionDialog({
    title: 'Add partitions', verb: 'Add', preview: showImpact,
    body: [el('p', {}, quotedName(topic), ` has ${plural(before, 'partition')}.`), labelled('New number', textInput('partitions', {type: 'number', min: before + 1, value: before + 1}))],
    plan(fields) {
      const partitions = wholeNumber(fields.partitions, 'The number', before + 1) ?? before + 1;
      return {
        actions: [{action: 'add_partitions', topic, partitions}], command: adminCommand('topics', 'alter', option('topic', topic), option('partitions', partitions)),
      };
    },
    async done(_, __, [{partitions}]) {
      await settle('topics', {topic}, ([row]) => row?.partitions !== before);
      toast('good', quotedName(topic), ` now has ${plural(partitions, 'partition')}`);
    },
  });
}

const readersOf = ({groups}) => groups ? [notice('warning', `${plural(groups, 'group has', 'groups have')} offsets in this topic.`)] : [];

async function emptyTopic(topic) {
  const row = await rowOf('topics', {topic});
  return new ActionDialog({
    title: 'Empty the topic', verb: 'Delete all records', danger: true, preview: showImpact, confirm: topic,
    body: [el('p', {}, quotedName(topic), ' keeps its configs, and offsets go on counting.'), ...readersOf(row)],
    plan: () => ({actions: [{action: 'empty_topic', topic}], command: adminCommand('topics', 'trim', option('topic', topic), '--all-partitions', '--before', -1)}),
    done() {
      recordsPanel?.start();
      toast('good', 'Emptied ', quotedName(topic));
    },
  });
}

async function deleteTopic(topic) {
  const row = await rowOf('topics', {topic});
  return new ActionDialog({
    title: 'Delete the topic', verb: 'Delete the topic', danger: true, preview: showImpact, confirm: topic,
    body: readersOf(row),
    plan: () => ({actions: [{action: 'delete_topic', topic}], command: adminCommand('topics', 'delete', option('topic', topic))}),
    async done() {
      await settle('topics', {topic}, rows => !rows.length);
      location.hash = '#topics';
      toast('good', 'Deleted ', quotedName(topic));
    },
  });
}

const topicButtons = topic => INTERNAL_TOPICS.includes(topic) ? [] : [
  actionButton('Send a record', () => sendRecord(topic), 'primary'), actionButton('Configure', () => configureTopic(topic)),
  actionButton('Add partitions', () => addPartitions(topic)), actionButton('Empty', () => emptyTopic(topic), 'risky'),
  actionButton('Delete', () => deleteTopic(topic), 'risky')];

// ---- groups

const IN_USE_MS = 36e5; // since a commit, as in kraft-admin

async function describeGroup(group) {
  const row = await rowOf('groups', {group}), share = row.protocol === 'share';
  const {rows, total} = await get(share ? 'shares' : 'offsets', {group, limit: LIST_ROWS_MAX});
  const active = row.members ? [notice('warning', `The group has ${plural(row.members, 'member')}. Stop ${row.members > 1 ? 'them' : 'it'} first.`)] : [];
  if ((row.outside_commit_age_ms ?? Infinity) < IN_USE_MS) {
    active.push(notice('warning', `A consumer that is no member committed ${duration(row.outside_commit_age_ms)} ago. If it still runs, its next commit undoes this.`));
  }
  return {share, active, total, positions: rows};
}

const number = value => value === null ? '–' : count(value);
const PLACE_COLUMNS = [['Topic'], ['Partition', 'number']];
const unshown = (total, shown) => total > shown ? [el('p', {}, `And ${plural(total - shown, 'more partition')}.`)] : [];

function resetPreview({rows, undo, warnings = []}) {
  const shift = row => row.committed === null ? null : row.new_offset - Math.min(Math.max(row.committed, row.start_offset), row.end_offset);
  const sum = sign => rows.reduce((total, row) => total + Math.max(0, sign * shift(row)), 0);
  const lag = rows.reduce((total, row) => total + row.end_offset - row.new_offset, 0);
  const change = row => !shift(row) ? span('soft', '–') : span(`state ${shift(row) < 0 ? 'busy' : 'warning'}`, `${shift(row) < 0 ? '−' : '+'}${count(Math.abs(shift(row)))}`);
  const added = rows.filter(row => row.committed === null).length;
  const effects = [sum(-1) && `reads ${plural(sum(-1), 'record')} again`, sum(1) && `skips ${plural(sum(1), 'record')}`,
    added && `gets an offset in ${plural(added, 'partition')} without a commit`].filter(Boolean);
  return [
    previewTable([...PLACE_COLUMNS, ['Now', 'number'], ['New', 'number'], ['Change', 'number']],
      rows.slice(0, PREVIEW_ROWS).map(row => [text(row.topic), String(row.partition), number(row.committed), count(row.new_offset), change(row)])),
    ...unshown(rows.length, PREVIEW_ROWS),
    ...warnings.map(warning => notice('warning', visible(warning))),
    el('p', {class: 'effect'}, `${effects.length ? `The group ${effects.join(' and ')}. ` : ''}Its lag will be ${count(lag)}.`),
    ...undo ? [el('p', {class: 'soft'}, forConsole(undo))] : []];
}

const RESET_TARGETS = [['earliest', 'The start'], ['latest', 'The end'], ['time', 'A time'], ['offset', 'An offset'], ['shift', 'Forward or back by']];

async function resetGroup(group) {
  const {share, active, positions} = await describeGroup(group), {rows: all} = await get('topics', {limit: LIST_ROWS_MAX});
  const topics = new Set([...positions, ...all].map(row => row.topic).filter(topic => !INTERNAL_TOPICS.includes(topic)));
  const time = labelled('Time', textInput('time', {type: 'datetime-local', step: 1, value: localTime(Date.now() - 36e5).slice(0, 16)}));
  const amount = labelled('Number', textInput('amount', {type: 'number', value: 0}));
  return new ActionDialog({
    title: 'Reset offsets', verb: 'Reset', danger: true, preview: resetPreview,
    body: [el('p', {}, 'Choose where ', quotedName(group), ' goes on reading.'), ...active,
      fieldRow(labelled('Topic', choice('topic', [['', 'All its topics'], ...[...topics].map(topic => [topic, topic])])), labelled('Move to', choice('to', RESET_TARGETS)), time, amount)],
    plan(fields) {
      const to = fields.to.value, topic = fields.topic.value || undefined;
      time.hidden = to !== 'time';
      amount.hidden = to !== 'offset' && to !== 'shift';
      const at = !time.hidden ? new Date(fields.time.value).getTime() : amount.hidden ? undefined : wholeNumber(fields.amount, 'The number', to === 'shift' ? -Infinity : 0) ?? NaN;
      time.firstChild.textContent = `Time (${zoneAt(to === 'time' && at || Date.now())})`;
      if (Number.isNaN(at) || (to === 'time' && at < 0)) throw new Incomplete(to === 'time' ? 'Enter a time.' : 'Enter a number.');
      const target = to === 'time' ? option('to-datetime', new Date(at).toISOString()) : to === 'shift' ? option('shift-by', at) : [`--to-${to}`, at];
      return {
        actions: [{action: 'reset_group', group, topic, to, at, share}],
        command: adminCommand('groups', 'reset-offsets', option('group', group), option('topic', topic) || '--all-topics', target),
      };
    },
    done: ({rows}) => toast('good', `Reset ${plural(rows.length, 'offset')} of `, quotedName(group)),
  });
}

async function deleteGroup(group) {
  const {share, active, positions, total} = await describeGroup(group), shown = positions.slice(0, PREVIEW_ROWS);
  const table = previewTable([...PLACE_COLUMNS, ['Offset', 'number'], ['Lag', 'number']],
    shown.map(row => [text(row.topic), String(row.partition), number(row.committed ?? row.start_offset ?? null), number(row.lag)]));
  return new ActionDialog({
    title: 'Delete the group', verb: 'Delete the group', danger: true, preview: showImpact,
    body: [...active, ...total ? [table, ...unshown(total, shown.length)] : []],
    plan: () => ({actions: [{action: 'delete_group', group, share}], command: adminCommand('groups', 'delete', option('group', group))}),
    async done() {
      await settle('groups', {group}, rows => !rows.length);
      location.hash = '#groups';
      toast('good', 'Deleted ', quotedName(group));
    },
  });
}

const groupButtons = group => [actionButton('Reset offsets', () => resetGroup(group)), actionButton('Delete', () => deleteGroup(group), 'risky')];

// ---- ACLs. Their fields are those of a row of the table.

const ACL_OPERATIONS = {
  TOPIC: ['READ', 'WRITE', 'CREATE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  GROUP: ['READ', 'DESCRIBE', 'DELETE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'ALL'],
  TRANSACTIONAL_ID: ['WRITE', 'DESCRIBE', 'TWO_PHASE_COMMIT', 'ALL'],
  CLUSTER: ['DESCRIBE', 'CREATE', 'ALTER', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS', 'CLUSTER_ACTION', 'IDEMPOTENT_WRITE', 'ALL'],
};
const NEW_ACL = {principal: 'User:', permission: 'ALLOW', operation: 'READ', resource_type: 'TOPIC', resource: '', pattern: 'LITERAL', host: '*'};
const dashed = name => name.toLowerCase().replaceAll('_', '-');
const sameAcl = (a, b) => Object.keys(NEW_ACL).every(key => a[key] === b[key]);
const settleAcl = (acl, present) => settle('acls', {search: acl.principal, limit: LIST_ROWS_MAX}, rows => rows.some(row => sameAcl(row, acl)) === present);

const aclCommand = (verb, acl) => adminCommand('acls', verb, option('principal', acl.principal), option('operation', dashed(acl.operation)),
  acl.resource_type === 'CLUSTER' ? '--cluster' : option(dashed(acl.resource_type), acl.resource), acl.pattern !== 'LITERAL' && option('pattern', dashed(acl.pattern)),
  (verb === 'remove' || acl.permission !== 'ALLOW') && option('permission', dashed(acl.permission)), (verb === 'remove' || acl.host !== '*') && option('host', acl.host));

// Replaces `old` if there is one. The new ACL comes first, so that a right which both give never lapses.
async function editAcl(old) {
  const start = old ?? NEW_ACL, words = (name, values) => choice(name, values.map(value => [value, word(value)]), start[name]);
  const operationsOf = type => [...new Set([...ACL_OPERATIONS[type], ...type === start.resource_type ? [start.operation] : []])];
  const type = words('resource_type', Object.keys(ACL_OPERATIONS)), operation = words('operation', operationsOf(start.resource_type));
  const place = fieldRow(labelled('Name, or * for all', textInput('resource', {value: start.resource})), labelled('Pattern', words('pattern', ['LITERAL', 'PREFIXED'])));
  type.oninput = () => operation.replaceChildren(...operationsOf(type.value).map(value => el('option', {value}, word(value))));
  const dialog = new ActionDialog({
    title: old ? 'Edit the ACL' : 'Add an ACL', verb: old ? 'Replace' : 'Add',
    preview: result => [...result.warnings.map(warning => notice('warning', visible(warning))), ...showImpact(result)],
    body: [fieldRow(labelled('Principal', textInput('principal', {value: start.principal})), labelled('From the address', textInput('host', {value: start.host}))),
      fieldRow(labelled('Permission', words('permission', ['ALLOW', 'DENY'])), labelled('Operation', operation), labelled('On', type)), place],
    plan(fields) {
      place.hidden = type.value === 'CLUSTER';
      const acl = {...Object.fromEntries(Object.keys(NEW_ACL).map(key => [key, fields[key].value])), ...place.hidden ? {resource: 'kafka-cluster', pattern: 'LITERAL'} : {}};
      if (!/^[^:]+:./.test(acl.principal) || !acl.resource) throw new Incomplete('Enter a principal such as User:alice, and the name of the resource.');
      if (old && sameAcl(acl, old)) throw new Incomplete('Nothing is changed yet.');
      return {
        actions: [{action: 'add_acl', ...acl}, ...old ? [{action: 'remove_acl', ...old}] : []],
        trial: old && {action: 'add_acl', ...acl, replaces: old},
        command: aclCommand('add', acl) + (old ? ` && ${aclCommand('remove', old)}` : ''),
        warning: acl.permission === 'DENY' && 'A denial takes effect at once and overrides every ACL that allows it.',
      };
    },
    async done(_, __, [acl]) {
      await settleAcl(old ?? acl, !old);
      toast('good', old ? 'Replaced the ACL' : 'Added the ACL');
    },
  });
  dialog.form.elements.principal.setSelectionRange(start.principal.length, start.principal.length);
}

async function removeAcl(acl) {
  const resource = acl.resource_type === 'CLUSTER' ? ['the cluster'] : [`the ${word(acl.resource_type)}${acl.pattern === 'PREFIXED' ? 's that start with' : ''} `, quotedName(acl.resource)];
  return new ActionDialog({
    title: 'Remove the ACL', verb: 'Remove', danger: true, preview: showImpact,
    body: [el('p', {}, `This ACL ${acl.permission === 'ALLOW' ? 'allows' : 'denies'} `, quotedName(acl.principal), ' the operation ', el('b', {}, word(acl.operation)), ' on ', ...resource,
      ...acl.host === '*' ? [] : [' from ', quotedName(acl.host)], '.')],
    plan: () => ({actions: [{action: 'remove_acl', ...acl}], command: aclCommand('remove', acl)}),
    async done() {
      await settleAcl(acl, false);
      toast('good', 'Removed the ACL');
    },
  });
}

// The attribute makes a refresh replace the buttons when another row takes their place.
const rowButtons = (row, ...buttons) => el('span', {class: 'row-actions', 'data-row': JSON.stringify(row)}, ...buttons);
const aclButtons = (_, acl) => Object.hasOwn(ACL_OPERATIONS, acl.resource_type)
  ? rowButtons(acl, actionButton('Edit', () => editAcl(acl), 'small'), actionButton('Remove', () => removeAcl(acl), 'small risky')) : '';
const configButtons = name => rowButtons(name, actionButton('Edit', () => configureTopic(subject.name, name), 'small'));
