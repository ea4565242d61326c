// SPDX-License-Identifier: Apache-2.0
// Reads a topic through api/v1/records, which gives one bounded page of one partition and always reads forward.

const RECORDS_AT_ONCE = 50, REQUESTS_AT_ONCE = 3;
const SCAN_BYTES = 100e6, SCAN_REQUESTS = 2000; // a scan then stops until the viewer asks for more
const SEARCH_SPAN = 1000, SMALL_PAGE_BYTES = 250e3, TAIL_PAGES = 8;
const SCHEMA_RETRY_MS = 100, SCHEMA_PATIENCE_MS = 3000;

// What is read: {topic, partition, search, filter, key_format, value_format, show}. Counts what its requests have looked at.
class Source {
  constructor(query) {
    Object.assign(this, {query, selective: Boolean(query.search || query.filter), requests: 0, scanned: 0, bytes: 0, patience: SCHEMA_PATIENCE_MS});
    this.conditions = []; // of the filter, with what all pages have said of each
  }

  // Each partition also gets `bound`, where this view of it ends.
  async positions(time) {
    const {topic, partition, show} = this.query;
    const answer = await get('positions', {topic, ...partition === undefined ? {} : {partition}, ...time === undefined ? {} : {time}});
    for (const position of answer.partitions) position.bound = show === 'all' ? position.end_offset : position.stable_offset;
    return answer;
  }

  // A node does not wait for its schema registry, so this asks again. Once the registry has been too slow, it stops waiting too.
  async decoded(query) {
    const deadline = Date.now() + this.patience;
    let page = await get('records', query);
    while (page.schemas_pending && Date.now() < deadline) {
      await new Promise(resolve => { setTimeout(resolve, SCHEMA_RETRY_MS); });
      page = await get('records', query);
    }
    if (page.schemas_pending) this.patience = 0;
    this.slow ||= page.schemas_pending;
    for (const record of page.records) {
      record.partition = query.partition;
      for (const part of ['key', 'value']) if (query[`${part}_format`] === 'hex') record[part] = asHex(record[part]);
    }
    return page;
  }

  async page(partition, offset, end, limit) {
    const page = await this.decoded({...this.query, partition, offset, end, limit});
    this.undecodedNote ??= page.undecoded_note;
    page.conditions.forEach((condition, i) => {
      const known = this.conditions[i] ??= condition;
      known.found ||= condition.found;
      known.uncompared_note ??= condition.uncompared_note;
      known.missing_note ??= condition.missing_note;
    });
    if (page.next_offset <= offset) throw new Refusal('unavailable', `The leader has nothing readable at offset ${count(offset)}.`);
    this.requests++;
    this.scanned += page.scanned;
    this.bytes += page.scanned_bytes;
    return page;
  }
}

// The unread offsets [low, high) of one partition. `frontier` is the time of the last record that was looked at.
class Cursor {
  constructor(source, partition, low, high, limit) {
    Object.assign(this, {source, partition, low, high, limit, total: Math.max(0, high - low), ready: [], frontier: null, aborted: 0, undecoded: 0, uncompared: 0, error: null});
    this.span = source.selective ? SEARCH_SPAN : limit;
    this.window = null;
  }

  get exhausted() {
    return this.low >= this.high || this.error !== null;
  }

  get covered() {
    return this.total - Math.max(0, this.high - this.low);
  }

  async forward() {
    const page = await this.source.page(this.partition, this.low, this.high, this.limit);
    Object.assign(this, {ready: page.records, low: page.next_offset, frontier: page.last_timestamp ?? this.frontier, limit: RECORDS_AT_ONCE});
    this.aborted += page.aborted_left_out;
    this.undecoded += page.undecoded_left_out;
    this.uncompared += page.uncompared;
  }

  // Reads a window below `high`. Its span adapts to about one page, whatever the records' size and the gaps between them.
  async backward() {
    const start = Math.max(this.low, this.high - this.span), first = !this.window;
    const window = this.window ??= {at: start, records: [], time: null, aborted: 0, undecoded: 0, uncompared: 0};
    const page = await this.source.page(this.partition, window.at, this.high, RECORDS_AT_ONCE), covered = page.next_offset - window.at;
    window.records.push(...page.records);
    window.at = page.next_offset;
    window.time ??= page.first_timestamp;
    window.aborted += page.aborted_left_out;
    window.undecoded += page.undecoded_left_out;
    window.uncompared += page.uncompared;
    if (this.high - window.at > covered) {
      Object.assign(this, {span: covered, window: null});
    } else if (window.at >= this.high) {
      if (first && 2 * page.records.length <= RECORDS_AT_ONCE) this.span *= page.scanned_bytes < SMALL_PAGE_BYTES ? 4 : 2;
      Object.assign(this, {ready: window.records.reverse(), high: start, frontier: window.time ?? this.frontier, window: null});
      this.aborted += window.aborted;
      this.undecoded += window.undecoded;
      this.uncompared += window.uncompared;
    }
  }
}

// Merges partitions by time, and keeps the order within each.
class Scan {
  // `start` gives the first offset of a partition, or is null to read from the end.
  constructor(source, positions, start) {
    const limit = Math.max(5, Math.min(RECORDS_AT_ONCE, Math.ceil(4 * RECORDS_AT_ONCE / positions.length)));
    Object.assign(this, {source, backward: !start, stopped: false});
    this.cursors = positions.map(p => {
      const cursor = new Cursor(source, p.partition, Math.max(p.start_offset, start?.(p) ?? 0), p.bound, limit);
      return Object.assign(cursor, p.error ? {error: p.error, total: 0, low: 0, high: 0} : {});
    });
  }

  get exhausted() {
    return this.cursors.every(cursor => cursor.exhausted && !cursor.ready.length);
  }

  sum(field) {
    return this.cursors.reduce((total, cursor) => total + cursor[field], 0);
  }

  rank(cursor) {
    const time = cursor.ready.length ? cursor.ready[0].timestamp ?? 0 : cursor.frontier;
    return time === null ? -Number.MAX_VALUE : this.backward ? -time : time;
  }

  async advance(cursor) {
    try {
      await (this.backward ? cursor.backward() : cursor.forward());
    } catch (error) {
      if (!(error instanceof Refusal) || viewer.isObstacle(error) || error.code === 'bad_filter') throw error;
      cursor.error = error.message;
    }
  }

  // Passes the next records to `emit`. Returns false if it has stopped early, at its bounds or by `stopped`.
  async take(emit, progress) {
    const bytes = this.source.bytes + SCAN_BYTES, requests = this.source.requests + SCAN_REQUESTS + this.cursors.length;
    this.stopped = false;
    for (let taken = 0; taken < RECORDS_AT_ONCE && !this.exhausted;) {
      const spent = this.stopped || this.source.bytes >= bytes || this.source.requests >= requests;
      const cursors = this.cursors.filter(cursor => cursor.ready.length || !(spent || cursor.exhausted)).sort((a, b) => this.rank(a) - this.rank(b));
      if (!cursors.length) return false;
      if (cursors[0].ready.length) {
        emit(cursors[0].ready.shift());
        taken++;
      } else {
        await Promise.all(cursors.filter(cursor => !cursor.ready.length).slice(0, REQUESTS_AT_ONCE).map(cursor => this.advance(cursor)));
        progress();
      }
    }
    return true;
  }
}

// Reads what arrives after `positions`. It skips what it cannot keep up with, and counts that.
class Tail {
  constructor(source, positions) {
    Object.assign(this, {source, skipped: 0, undecoded: 0, uncompared: 0, errors: []});
    this.next = new Map(positions.map(p => [p.partition, p.bound]));
  }

  async read(position, limit) {
    const {partition, bound} = position, records = [];
    const known = this.next.has(partition) ? this.next.get(partition) ?? bound : 0;
    let at = Math.max(position.start_offset, Math.min(known, bound));
    const skipped = this.source.selective ? 0 : Math.max(0, bound - at - limit);
    at += skipped;
    for (let pages = 0; at < bound && pages < TAIL_PAGES && records.length < limit; pages++) {
      const page = await this.source.page(partition, at, bound, limit);
      records.push(...page.records);
      at = page.next_offset;
      this.undecoded += page.undecoded_left_out;
      this.uncompared += page.uncompared;
    }
    this.skipped += skipped + Math.max(0, bound - at);
    this.next.set(partition, bound);
    return records;
  }

  // The new records, oldest first.
  async poll() {
    const {partitions} = await this.source.positions(), lists = [];
    const moved = partitions.filter(p => !p.error && p.bound !== this.next.get(p.partition));
    const limit = Math.max(5, Math.min(2 * RECORDS_AT_ONCE, Math.floor(6 * RECORDS_AT_ONCE / moved.length)));
    this.errors = partitions.filter(p => p.error);
    for (let i = 0; i < moved.length; i += REQUESTS_AT_ONCE) {
      lists.push(...await Promise.all(moved.slice(i, i + REQUESTS_AT_ONCE).map(p => this.read(p, limit).catch(error => {
        if (viewer.isObstacle(error)) throw error;
        this.errors.push({partition: p.partition, error: explain(error)});
        return [];
      }))));
    }
    const timed = lists.flatMap(list => {
      let time = 0; // never falls, so that sorting keeps a partition's order
      return list.map(record => ({record, time: time = Math.max(time, record.timestamp ?? 0)}));
    });
    return timed.sort((a, b) => a.time - b.time).map(({record}) => record);
  }
}
