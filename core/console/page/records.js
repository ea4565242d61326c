// SPDX-License-Identifier: Apache-2.0
// A topic's Records tab. Its hash has from=newest|oldest|offset|time, at, partition, search, filter, key_format, value_format, show=all,
// follow and open.

const FOLLOW_MS = 1000, FOLLOW_ROWS = 500, DETAIL_BYTES = 262144, PARTITION_CHOICES_MAX = 2000, NOTICES_MAX = 3;
const KEY_IN_SIGHT = 40, VALUE_IN_SIGHT = 80; // bytes
const STARTS = {newest: 'Newest first', oldest: 'Oldest first', offset: 'From an offset', time: 'From a time'};
const CHOICES = ['search', 'filter', 'key_format', 'value_format']; // have the same name in the form, the hash and the API
const MEASURED_COLUMNS = ['time', 'partition', 'offset', 'key', 'value'];
const KINDS = {
  aborted: ['critical', 'aborted'], undecided: ['warning', 'undecided'], commit: ['good', 'commit marker'], abort: ['critical', 'abort marker'],
  control: ['idle', 'control record'], unreadable: ['critical', 'unreadable'],
};

function readRecordsState(parameters) {
  const number = name => /^\d{1,15}$/.test(parameters.get(name)) ? Number(parameters.get(name)) : undefined;
  const time = /^\d{10,15}$/.test(parameters.get('at')) ? number('at') * (number('at') < 1e11 ? 1000 : 1) : Date.parse(parameters.get('at'));
  const from = Object.hasOwn(STARTS, parameters.get('from')) ? parameters.get('from') : 'newest';
  const format = name => Object.hasOwn(FORMATS, parameters.get(name)) ? parameters.get(name) : 'auto';
  return {
    filter: parameters.get('filter') ?? '', key_format: format('key_format'), value_format: format('value_format'),
    from, at: {offset: number('at') ?? 0, time: time >= 0 ? time : 0}[from], partition: number('partition'), search: parameters.get('search') ?? '',
    show: parameters.get('show') === 'all' ? 'all' : 'committed', follow: from === 'newest' && parameters.has('follow'), open: parameters.has('open'),
  };
}

const recordsHash = (topic, {from, at, partition, search, filter, key_format, value_format, show, follow, open}) => hashOf({
  topic, tab: 'records', partition, from: from === 'newest' ? undefined : from, at: from === 'time' ? new Date(at).toISOString() : at,
  filter: filter || undefined, key_format: key_format === 'auto' ? undefined : key_format, value_format: value_format === 'auto' ? undefined : value_format,
  search: search || undefined, show: show === 'all' ? show : undefined, follow: follow ? 1 : undefined, open: open ? 1 : undefined,
});

// One record: a line that opens to its details.
class RecordRow {
  constructor(source, record) {
    const {topic, search, key_format, value_format} = source.query;
    Object.assign(this, {source, topic, record, search, formats: {key_format, value_format}, filled: false});
    const {timestamp, partition, offset, kind, key, value} = record, isData = !KINDS[kind] || kind === 'aborted' || kind === 'undecided';
    const badge = KINDS[kind] ? [span(`state ${KINDS[kind][0]}`, KINDS[kind][1])] : [];
    const line = el('summary', {},
      el('time', {}, timestamp === null ? '–' : exactMoment(timestamp)), span('number', partition), span('number', count(offset)),
      span('mono', ...isData ? this.preview('key', key) : []), span('mono', ...badge, ...isData ? this.preview('value', value) : [record.error ?? '']),
      span('number soft', isData ? bytes((key?.size ?? 0) + (value?.size ?? 0)) : ''));
    this.node = el('details', {class: `record ${kind}`}, line);
    this.node.ontoggle = () => this.node.open && !this.filled && this.fill();
  }

  // Starts near the match if that would be out of sight.
  preview(part, field) {
    const {match} = this.record;
    if (match?.part === 'header' && part === 'value') return [span('state busy', 'match in a header'), ...oneLine(field, '')];
    if (match?.part === part && match.decoded === Boolean(field.decoded) && match.position > (part === 'key' ? KEY_IN_SIGHT : VALUE_IN_SIGHT)) return ['…', ...oneLine(match.excerpt, this.search)];
    return oneLine(field, this.search);
  }

  async fill() {
    const {partition, offset, key, value, headers = [], headers_count: headersCount = 0} = this.record;
    const cut = headers.length < headersCount || [key, value, key?.decoded, value?.decoded, ...headers.flatMap(Object.values)].some(field => field?.truncated);
    this.filled = true;
    this.problem = el('p', {class: 'notice critical', role: 'alert', hidden: ''});
    this.node.append(this.detail(this.record));
    if (!cut) return;
    await this.attempt(async () => {
      const {records} = await this.source.decoded({topic: this.topic, ...this.formats, partition, offset, end: offset + 1, show: 'all', preview: DETAIL_BYTES});
      if (!records.length) throw new Refusal('not_found', 'This record has been deleted meanwhile.');
      this.node.lastChild.replaceWith(this.detail(records[0]));
    });
  }

  async attempt(action) {
    this.problem.hidden = true;
    await action().catch(error => Object.assign(this.problem, {hidden: false, textContent: explain(error)}));
  }

  async download(part) {
    const {partition, offset} = this.record, response = await request('record', {topic: this.topic, partition, offset, part});
    const href = URL.createObjectURL(await response.blob());
    el('a', {href, download: `${this.topic}-${partition}-${offset}-${part}.bin`}).click();
    setTimeout(() => URL.revokeObjectURL(href), TIMEOUT_MS);
  }

  headers({headers, headers_count: total}) {
    const whole = field => [...oneLine(field, this.search, Infinity), ...field?.truncated ? [absent(` … ${bytes(field.size)} in all`)] : []];
    return el('div', {class: 'headers'},
      el('div', {class: 'caption'}, el('h4', {}, 'Headers'), span('soft', headers.length < total ? `the first ${count(headers.length)} of ${count(total)}` : count(total))),
      el('dl', {}, ...headers.flatMap(({key, value}) => [el('dt', {}, ...whole(key)), el('dd', {}, ...whole(value))])));
  }

  detail(record) {
    const {partition, offset, timestamp, kind, codec, producer_id: producer} = record;
    const link = recordsHash(this.topic, {from: 'offset', at: offset, partition, ...this.formats, show: KINDS[kind] ? 'all' : '', open: true});
    const facts = kind === 'unreadable' ? [`the batch up to offset ${record.last_offset} cannot be shown: ${record.error}`] : [
      timestamp !== null && `${record.append_time ? 'appended' : 'created'} ${exactMoment(timestamp)}`, codec !== 'none' && `compressed with ${codec}`,
      producer !== null && `producer ${producer}`, record.transactional && 'in a transaction'];
    const box = (title, part) => contents(title, record[part], this.search, () => this.attempt(() => this.download(part)));
    return el('div', {class: 'detail'},
      el('div', {class: 'caption'},
        span('soft', el('a', {href: link, class: 'permalink'}, `Partition ${partition}, offset ${offset}`), ...facts.filter(Boolean).map(fact => ` · ${fact}`)),
        ...resendButtons(this.topic, record), copyButton('Copy link', () => new URL(link, location.origin + location.pathname).href)),
      this.problem,
      ...kind === 'unreadable' ? [] : [box('Key', 'key'), ...record.headers_count ? [this.headers(record)] : [], box('Value', 'value')]);
  }
}

class RecordsPanel {
  constructor(topic, parameters) {
    Object.assign(this, {topic, state: readRecordsState(parameters), run: null});
    this.status = el('span', {role: 'status'});
    this.meter = span('bar', el('i'));
    this.stop = button('Stop', () => { this.run.scan.stopped = true; }, {class: 'button small'});
    this.notices = el('div');
    this.list = el('div', {id: 'list'});
    this.columns = el('div', {class: 'columns'}, span('', 'Time'), span('number', 'Partition'), span('number', 'Offset'), span('', 'Key'),
      span('', 'Value'), span('number', 'Size'));
    this.blank = el('div');
    this.more = button('', () => this.take(this.run), {id: 'more'});
    const key = (name, meaning) => [el('kbd', {}, name), ` ${meaning}\u2003`];
    const keys = span('keys', ...key('j', 'next'), ...key('k', 'previous'), ...key('Enter', 'open'), ...key('/', 'search'), ...key('f', 'follow'), ...key('m', 'more'));
    this.node = el('section', {class: 'card', id: 'records'}, this.toolbar(), el('div', {id: 'progress'}, this.meter, this.status, this.stop),
      this.notices, this.columns, this.list, this.blank, el('div', {class: 'foot'}, this.more, keys));
    this.start();
  }

  close() {
    if (this.run?.scan) this.run.scan.stopped = true;
    clearTimeout(this.run?.timer);
    this.run = null;
  }

  // ---- the controls

  toolbar() {
    const input = (name, label, attributes) => el('input', {class: 'field', name, 'aria-label': label, ...attributes});
    const formats = (part, label) => el('select', {class: 'field', name: `${part}_format`, 'aria-label': `${label} format`},
      ...Object.entries({auto: 'Automatic', ...FORMATS}).map(([value, name]) => el('option', {value}, `${label}: ${name}`)));
    this.follow = button('Follow', () => this.toggleFollow(), {id: 'follow'});
    const form = el('form', {class: 'toolbar'},
      el('select', {class: 'field', name: 'from', 'aria-label': 'Start'}, ...Object.entries(STARTS).map(([value, label]) => el('option', {value}, label))),
      input('offset', 'Offset', {type: 'number', min: 0, placeholder: 'Offset'}), input('time', 'Local time', {type: 'datetime-local', step: 'any', title: `In this browser's time zone, now ${zoneAt(Date.now())}`}),
      el('select', {class: 'field', name: 'partition', 'aria-label': 'Partition'}),
      input('search', 'Search', {type: 'search', placeholder: 'Search keys, values and headers', maxlength: 250, autocomplete: 'off'}),
      el('button', {class: 'button'}, 'Search'),
      el('label', {title: 'Also show aborted records, those of open transactions, and commit and abort markers'},
        el('input', {type: 'checkbox', name: 'all'}), 'Uncommitted'), this.follow,
      el('div', {class: 'decoding'},
        input('filter', 'Filter', {type: 'search', placeholder: 'Filter: value.status == "failed" && value.total > 100', maxlength: 1000, autocomplete: 'off', spellcheck: false}),
        formats('key', 'Key'), formats('value', 'Value')));
    this.fields = form.elements;
    form.onchange = ({target}) => target.matches('select, [type=checkbox]') && this.submit();
    form.onsubmit = event => {
      event.preventDefault();
      this.submit();
    };
    this.fields.time.onblur = this.fields.offset.onblur = ({target}) => target.value !== target.dataset.applied && this.submit();
    this.fields.search.oninput = this.fields.filter.oninput = ({target}) => !target.value && this.state[target.name] && this.submit();
    return form;
  }

  drawPartitions(total) {
    const {partition} = this.state, indexes = new Set(Array(Math.min(total, PARTITION_CHOICES_MAX)).keys());
    if (partition !== undefined) indexes.add(partition);
    this.partitionCount = total;
    patch(this.fields.partition, [el('option', {value: ''}, 'All partitions'), ...[...indexes].map(value => el('option', {value}, `Partition ${value}`))]);
    this.fields.partition.value = partition ?? '';
  }

  drawControls() {
    const {from, at, show, follow} = this.state, {offset, time} = this.fields;
    this.fields.from.value = from;
    offset.value = from === 'offset' ? at : '';
    time.value = from === 'time' ? localTime(at).replace(/\.000$/, '') : '';
    for (const field of [offset, time]) {
      field.hidden = from !== field.name;
      field.dataset.applied = field.value;
    }
    for (const name of CHOICES) this.fields[name].value = this.state[name];
    this.fields.all.checked = show === 'all';
    this.follow.setAttribute('aria-pressed', follow);
    this.drawPartitions(this.partitionCount ?? 0);
  }

  submit() {
    const {from: {value: from}, offset, time, partition, all} = this.fields, lastHour = Math.floor(Date.now() / 60000 - 60) * 60000;
    this.change({
      from, at: {offset: Math.max(0, Math.floor(offset.valueAsNumber) || 0), time: Math.max(0, new Date(time.value).getTime() || lastHour)}[from],
      partition: partition.value ? Number(partition.value) : undefined, show: all.checked ? 'all' : 'committed',
      follow: this.state.follow && from === 'newest', ...Object.fromEntries(CHOICES.map(name => [name, this.fields[name].value])),
    });
  }

  share(state) {
    const hash = recordsHash(this.topic, Object.assign(this.state, state, {open: false}));
    if (hash !== location.hash) history.pushState(null, '', hash);
  }

  change(state) {
    this.share(state);
    this.start();
  }

  toggleFollow() {
    if (!this.state.follow) return this.change({from: 'newest', at: undefined, follow: true});
    this.share({follow: false});
    clearTimeout(this.run.timer);
    this.drawControls();
    return this.draw(this.run);
  }

  // Returns whether it was one of the panel's keys.
  pressKey({key, target}) {
    const row = target.closest('.record'), arrows = target.matches('summary');
    if (key === 'j' || (arrows && key === 'ArrowDown')) (row ? row.nextSibling : this.list.firstChild)?.firstChild.focus();
    else if (key === 'k' || (arrows && key === 'ArrowUp')) (row ? row.previousSibling : this.list.firstChild)?.firstChild.focus();
    else if (key === 'Escape' && row) Object.assign(row, {open: false}).firstChild.focus();
    else if (key === 'f') this.toggleFollow();
    else if (key === 'm' && !this.more.hidden) this.more.click();
    else return false;
    return true;
  }

  // ---- reading. `run` is one reading from its start; when another has replaced it, its results are dropped.

  async start() {
    const {from, at, partition, show, open} = this.state, choices = Object.fromEntries(CHOICES.map(name => [name, this.state[name]]));
    this.close();
    const run = this.run = {source: new Source({topic: this.topic, partition, show, ...choices}), busy: true, complete: true, open};
    this.list.replaceChildren();
    this.drawControls();
    this.draw(run);
    try {
      const {partitions, partition_count: total} = await run.source.positions(from === 'time' ? at : undefined);
      if (run !== this.run) return;
      this.drawPartitions(total);
      run.positions = partitions;
      run.scan = new Scan(run.source, partitions, {newest: null, oldest: () => 0, offset: () => at, time: position => position.offset}[from]);
    } catch (error) {
      this.fail(run, error);
      return;
    }
    await this.take(run);
    if (run !== this.run || !this.state.follow || run.badFilter) return;
    run.tail = new Tail(run.source, run.positions);
    this.poll(run);
  }

  row(record) {
    return new RecordRow(this.run.source, record).node;
  }

  async take(run) {
    Object.assign(run, {busy: true, error: null});
    this.draw(run);
    const emit = record => {
      if (run !== this.run) return;
      const row = this.list.appendChild(this.row(record));
      if (run.open && record.offset === this.state.at) Object.assign(row, {open: true}).firstChild.focus();
      run.missing ??= run.open && record.offset !== this.state.at;
    };
    try {
      run.complete = await run.scan.take(emit, () => this.draw(run));
      run.busy = false;
      this.draw(run);
    } catch (error) {
      this.fail(run, error);
    }
  }

  // The list stands still while a record is open.
  async poll(run) {
    run.paused = Boolean(this.list.querySelector('[open]'));
    try {
      const records = run.paused || document.hidden ? [] : await run.tail.poll();
      if (run !== this.run || !this.state.follow) return;
      this.list.prepend(...records.slice(-FOLLOW_ROWS).reverse().map(record => this.row(record)));
      for (; this.list.childElementCount > FOLLOW_ROWS; run.trimmed = true) this.list.lastChild.remove();
      run.error = null;
      this.draw(run);
    } catch (error) {
      this.fail(run, error);
    }
    if (run === this.run && this.state.follow) run.timer = setTimeout(() => this.poll(run), FOLLOW_MS);
  }

  fail(run, error) {
    if (run !== this.run) return;
    if (viewer.isObstacle(error)) {
      this.close();
      this.pressKey = () => false;
      this.node.replaceChildren(viewer.obstacle(error, 'these records'));
      return;
    }
    Object.assign(run, {busy: false, error: explain(error), badFilter: error.code === 'bad_filter'});
    this.draw(run);
  }

  // ---- what the viewer is told

  statusText(run) {
    const {scan, source, tail} = run, {follow} = this.state, search = source.selective, shown = this.list.childElementCount;
    if (!scan || run.badFilter) return run.busy ? 'Reading…' : '';
    const parts = [search ? plural(shown, 'match', 'matches') : plural(shown, 'record')];
    const covered = scan.sum('covered'), total = scan.sum('total'), aborted = scan.sum('aborted');
    if (search && !tail) parts.push(covered === total ? `searched all ${plural(total, 'offset')}` : `searched ${count(covered)} of ${count(total)} offsets`);
    if (search || (run.busy && source.bytes)) parts.push(`${bytes(source.bytes)} read`);
    if (!run.busy && !run.complete) parts.push(scan.stopped ? 'stopped' : 'stopped at the limit for one step');
    if (aborted) parts.push(`${plural(aborted, 'aborted record')} hidden`);
    if (follow && tail) parts.push(run.paused ? 'paused while a record is open' : 'following');
    if (tail?.skipped) parts.push(`${plural(tail.skipped, 'offset')} skipped to keep up`);
    return parts.join(' · ');
  }

  noticesOf(run) {
    const failed = new Map(), notice = (tone, ...parts) => el('p', {class: `notice ${tone}`}, ...parts);
    for (const {partition, error} of run.tail?.errors ?? run.scan?.cursors ?? []) if (error) failed.set(error, [...failed.get(error) ?? [], partition]);
    const notices = [...failed].slice(0, NOTICES_MAX).map(([error, [first, ...others]]) =>
      notice('critical', `Partition ${first}${others.length ? ` and ${count(others.length)} more are` : ' is'} missing here. ${error}`));
    const held = run.tail ? 0 : (run.positions ?? []).reduce((sum, p) => sum + p.end_offset - p.bound, 0);
    if (held > 0) notices.push(notice('warning', `An open transaction holds back ${plural(held, 'offset')}. Tick Uncommitted to see them.`));
    if (run.missing) notices.push(notice('warning', `There is no record at offset ${count(this.state.at)} any more. These come after it.`));
    const undecoded = (run.scan?.sum('undecoded') ?? 0) + (run.tail?.undecoded ?? 0), why = run.source.undecodedNote;
    if (undecoded) notices.push(notice('warning', `The filter left out ${plural(undecoded, 'record')} that cannot be decoded. ${why ? sentence(why) : ''}`));
    const uncompared = (run.scan?.sum('uncompared') ?? 0) + (run.tail?.uncompared ?? 0), {conditions} = run.source;
    const obstacles = conditions.filter(c => c.uncompared_note).slice(0, NOTICES_MAX).map(c => sentence(`for ${c.text}: ${c.uncompared_note}`));
    if (uncompared) notices.push(notice('warning', `The filter could not be tested on ${plural(uncompared, 'record')}. ${obstacles.join(' ')}`));
    const missing = run.busy ? [] : conditions.filter(c => c.missing_note && !c.found).slice(0, NOTICES_MAX);
    for (const {missing_note: note} of missing) notices.push(notice('warning', sentence(`in what was read, ${note}`)));
    if (run.source.slow) notices.push(notice('warning', 'The schema registry is slow, so some records are not decoded. Press Search to read them again.'));
    if (run.error && run.scan && !run.badFilter) notices.push(notice('critical', run.error));
    return notices;
  }

  // [title, explanation] for a list without records.
  emptyText({scan, source, positions, error, badFilter, complete}) {
    const {from, at, filter, follow} = this.state, search = source.selective;
    if (badFilter) return ['Check the filter', error];
    if (error || scan.cursors.some(cursor => cursor.error)) return ['The records cannot be read', scan ? '' : error];
    if (follow) return [search ? 'Waiting for a match' : 'Waiting for records', 'New ones appear here as they arrive.'];
    if (!complete) return ['Nothing found so far', 'Go on, or narrow it down to a partition or a time.'];
    if (filter && scan.sum('total')) return ['Nothing matches', 'A filter compares names and text exactly. A field that a record lacks is null.'];
    if (search && scan.sum('total')) return ['Nothing matches', 'The search looks for this exact text. Only the letters A to Z match in either case.'];
    if (positions.every(p => p.start_offset === p.end_offset)) return ['No records yet', 'Press Follow to see them as they arrive.'];
    const end = positions.reduce((last, p) => Math.max(last, p.bound), 0);
    if (from === 'offset' && at >= end) return [`No records from offset ${count(at)} on`, `The next record gets offset ${count(end)}.`];
    return from === 'time' ? ['No records since then', 'Choose an earlier time.'] : ['No committed records', 'Tick Uncommitted to see the others.'];
  }

  // The rows are grids of their own, so the style sheet is told how wide the text of each column is.
  measureColumns() {
    if (!this.list.firstChild) return;
    const rows = [this.columns, ...this.list.querySelectorAll('.record > summary')], text = new Range();
    const width = cell => {
      text.selectNodeContents(cell);
      return Math.ceil(text.getBoundingClientRect().width + parseFloat(getComputedStyle(cell).paddingLeft)) + 1;
    };
    const widths = MEASURED_COLUMNS.map((_, i) => rows.reduce((widest, row) => Math.max(widest, width(row.children[i])), 0));
    MEASURED_COLUMNS.forEach((name, i) => this.node.style.setProperty(`--${name}`, `${widths[i]}px`));
  }

  draw(run) {
    if (run !== this.run) return;
    const {scan, busy} = run, empty = !this.list.childElementCount, total = scan?.sum('total');
    this.status.textContent = this.statusText(run);
    this.meter.hidden = !total || Boolean(run.tail) || run.badFilter || !(run.source.selective || busy);
    this.meter.firstChild.style.width = `${total ? 100 * scan.sum('covered') / total : 0}%`;
    this.stop.hidden = !busy || !scan;
    this.columns.hidden = empty;
    this.measureColumns();
    this.more.hidden = busy || !scan || scan.exhausted || Boolean(run.trimmed || run.badFilter) || this.state.follow;
    this.more.textContent = run.source.selective ? 'Search further' : scan?.backward ? 'Show older' : 'Show newer';
    this.node.setAttribute('aria-busy', busy);
    patch(this.notices, this.noticesOf(run));
    const [title, explanation] = empty && !busy ? this.emptyText(run) : [];
    const retry = (run.error && !run.badFilter) || scan?.cursors.some(cursor => cursor.error) ? [button('Try again', () => this.start())] : [];
    patch(this.blank, title ? [el('div', {class: 'blank'}, el('h3', {}, title), el('p', {}, explanation), ...retry)] : []);
  }
}
