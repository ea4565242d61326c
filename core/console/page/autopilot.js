// SPDX-License-Identifier: Apache-2.0
// The autopilot's page: what it does and waits for, the load of each broker, and its recent decisions.

const MODES = {
  advise: 'It only adds the replicas that topics get by default, and shows what else it would do.',
  heal: 'It replaces lost replicas, relieves disks, gives back what it took and restores the spread over racks.',
  balance: 'It heals, fills new brokers and evens out the leaders’ traffic.',
};

// One bar. The tick marks the mean of the brokers that are up.
function loadBar(value, top, mean, label, className) {
  const filled = el('i'), tick = el('u'), share = part => `${Math.min(100, 100 * part / Math.max(top, 1))}%`;
  filled.style.width = share(value);
  tick.style.left = share(mean);
  return el('div', {class: `load ${className}`, 'data-key': value}, span('track', filled, ...mean ? [tick] : []), span('number', label));
}

function loadRows(brokers) {
  const up = brokers.filter(broker => broker.up);
  const mean = key => up.reduce((sum, broker) => sum + broker[key], 0) / Math.max(up.length, 1);
  const scales = Object.fromEntries(['replicas', 'leaders', 'bytes', 'traffic'].map(key => [key, [Math.max(...brokers.map(broker => broker[key])), mean(key)]]));
  return brokers.map(broker => {
    const measure = (key, format, className) => loadBar(broker[key], ...scales[key], format(broker[key]), broker.up ? className : 'idle');
    const disk = broker.disk_percent;
    return [keyed(broker.broker, span('', String(broker.broker), ...broker.rack === null ? [] : [span('soft aside', text(broker.rack))])),
      broker.up ? span('state good', 'up') : span('state critical', `down ${duration(broker.away_ms)}`),
      measure('replicas', count, 'busy'), measure('leaders', count, 'record_rate'), measure('bytes', bytes, 'busy'), measure('traffic', rate, 'bytes_in'),
      loadBar(disk ?? 0, 100, 0, disk === null ? '?' : `${disk}%`, diskState(broker))];
  });
}

class AutopilotPanel {
  constructor() {
    this.name = 'autopilot';
    this.orders = {};
    this.node = el('div', {id: 'autopilot'});
  }

  static card(title, aside, ...children) {
    return el('section', {class: 'card'}, el('div', {class: 'head'}, el('h2', {}, title), ...aside), ...children);
  }

  table(heads, rows) {
    const box = sortableTable(heads.map(head => [head]), rows, this.orders[heads[0]] ??= {order: 0});
    box.querySelector('.order').classList.add('field');
    return box;
  }

  static summary({mode, paused, pinned, decided, doing, waits}) {
    const activity = doing
      ? el('p', {class: 'notice busy'}, `Moving replicas to ${doing.goal}: ${count(doing.moves_done)} of ${plural(doing.moves_total, 'move')} done, ${bytes(doing.bytes_done)} of ${bytes(doing.bytes_total)}`)
      : el('p', {class: 'empty'}, decided ? 'Nothing is moving.' : 'Waiting for the brokers’ load reports.');
    return AutopilotPanel.card('Autopilot',
      [span(`state ${mode === 'advise' ? 'idle' : 'good'}`, mode), ...paused ? [span('state warning', 'paused')] : [], span('soft', MODES[mode])],
      activity, ...waits.map(wait => el('p', {class: `notice ${wait.blocked ? 'critical' : 'idle'}`}, `${wait.blocked ? 'Blocked' : 'Waiting'}: ${wait.message}`)),
      ...pinned.length ? [el('p', {class: 'empty'}, `Pinned: ${pinned.join(', ')}`)] : []);
  }

  draw(status) {
    const {card, summary} = AutopilotPanel, {proposal, brokers, history} = status;
    const table = this.table.bind(this);
    const proposed = !proposal ? [] : [card('Would do', [span('soft', `${proposal.goal}: ${plural(proposal.partitions, 'move')}, ${bytes(proposal.bytes)} to copy`)],
      table(['Topic', 'Partition', 'From', 'To', 'Copy'],
        proposal.moves.map(move => [link('topic')(move.topic), String(move.partition), chips(move.from, {}), chips(move.to, {}), keyed(move.bytes, bytes(move.bytes))])))];
    patch(this.node, [summary(status),
      card('Load', [span('soft', 'The mark is the mean.')], table(['Broker', 'State', 'Replicas', 'Leaders', 'Stored', 'Traffic as leader', 'Fullest disk'], loadRows(brokers))),
      ...proposed,
      card('Recent decisions', [], history.length ? table(['Time', 'Decision'], history.map(event => [keyed(event.time_ms, moment(event.time_ms)), prose(event.message)])) : el('p', {class: 'empty'}, 'None yet.'))]);
    this.node.querySelectorAll('.scroll').forEach(fitTable);
  }

  async load() {
    try {
      this.draw(await get('autopilot'));
    } catch (error) {
      patch(this.node, [AutopilotPanel.card('Autopilot', [], el('p', {class: 'notice warning'}, explain(error)))]);
    }
  }
}

function diskState({up, disk_percent}) {
  if (!up) return 'idle';
  if (disk_percent >= 90) return 'critical';
  return disk_percent >= 75 ? 'warning' : 'good';
}
