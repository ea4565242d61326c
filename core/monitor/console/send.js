// SPDX-License-Identifier: Apache-2.0
// The dialog that sends a new record, or an edited copy of one.

const SEND_BYTES_MAX = 1500000, SCHEMA_PREFIX_BYTES = 5;

const toHex = data => Array.from(data, byte => byte.toString(16).padStart(2, '0')).join(' ');
const toBase64 = data => btoa(Array.from(data, byte => String.fromCharCode(byte)).join(''));

// Null unless a text area would keep these bytes as they are.
function editableText(data) {
  try {
    const text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(data);
    return /[\0-\x08\v-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

// A key, a value or a part of a header, as text or in hex. `data` and the result of read() are bytes or null.
// In an `optional` one, no text means null. JSON behind a schema id is edited as text and keeps the id.
function dataField(label, data, {rows = 1, optional = false, placeholder = ''} = {}) {
  const framed = data?.[0] === 0 && editableText(data.subarray(SCHEMA_PREFIX_BYTES))?.startsWith('{');
  const prefix = framed ? data.subarray(0, SCHEMA_PREFIX_BYTES) : null;
  const input = el('textarea', {class: 'field mono', name: label.toLowerCase(), rows, placeholder, spellcheck: false, 'aria-label': label});
  const format = choice('format', [['text', 'Text'], ...framed ? [['framed', 'Schema id + text']] : [], ['hex', 'Hex'], ...optional ? [] : [['null', 'Null']]]);
  let shown;
  function show(wanted, content) {
    const isFramed = wanted === 'framed' && content && prefix.every((byte, i) => content[i] === byte);
    const text = wanted === 'hex' || !content || (optional && !content.length) ? null : editableText(isFramed ? content.subarray(prefix.length) : content);
    shown = format.value = content && text === null && wanted !== 'null' ? 'hex' : wanted;
    input.value = shown === 'hex' ? toHex(content ?? []) : text ?? '';
    input.disabled = shown === 'null';
  }
  function read() {
    if (shown === 'null' || (optional && shown === 'text' && !input.value)) return null;
    const text = new TextEncoder().encode(input.value), hex = input.value.replace(/\s/g, '');
    if (shown !== 'hex') return shown === 'framed' ? Uint8Array.from([...prefix, ...text]) : text;
    if (hex.length % 2 || /[^\da-f]/i.test(hex)) throw new Incomplete(`${label}: hex needs two digits for each byte.`);
    return bytesOf({hex});
  }
  format.setAttribute('aria-label', `Format of ${label}`);
  format.oninput = () => {
    try {
      show(format.value, read());
    } catch {
      shown = format.value; // what was typed is no hex, so it stays as it is
      input.disabled = shown === 'null';
    }
  };
  show(framed ? 'framed' : data === null && !optional ? 'null' : 'text', data);
  return {input, format, read};
}

function produceCommand(topic, partition, {key, value, headers}) {
  const line = data => data?.length && !/\p{C}/u.test(editableText(data) ?? '\0') ? editableText(data) : null;
  const json = data => data && (editableText(data) ?? {base64: toBase64(data)});
  const piped = (input, ...words) => `printf '%s\\n' ${shellWord(input)} | ${adminCommand('produce', option('topic', topic), option('partition', partition), ...words)}`;
  if (line(value) && (!key || line(key)) && headers.every(header => line(header.value) && /^[^=]+$/.test(line(header.key) ?? '')))
    return piped(line(value), option('key', line(key) ?? undefined), headers.map(header => option('header', `${line(header.key)}=${line(header.value)}`)));
  return piped(JSON.stringify({key: json(key), value: json(value), headers: headers.map(header => ({key: json(header.key), value: json(header.value)}))}), option('format', 'json'));
}

// `original` is {partition, key, value, headers} with bytes.
async function sendRecord(topic, original) {
  const {partitions} = await rowOf('topics', {topic}), empty = new Uint8Array(), start = original ?? {key: null, value: empty, headers: []};
  const indexes = new Set([...Array(Math.min(partitions, PARTITION_CHOICES_MAX)).keys(), ...original ? [original.partition] : []]);
  const place = choice('partition', [['', 'By key'], ...[...indexes].map(index => [index, String(index)])], original?.partition ?? '');
  const key = dataField('Key', start.key, {optional: true, placeholder: 'No key'}), value = dataField('Value', start.value, {rows: 7});
  const headers = rowList('Headers', 'Add a header', start.headers, (header = {key: empty, value: empty}) => {
    const name = textInput('name', {value: editableText(header.key), placeholder: 'Name', 'aria-label': 'Name of the header'}), content = dataField('Header', header.value, {placeholder: 'Value'});
    return {nodes: [name, content.input, content.format], read: () => (name.value || content.input.value) && {key: new TextEncoder().encode(name.value), value: content.read()}};
  });
  let placed = false; // the viewer has chosen a partition
  place.oninput = () => { placed = true; };
  key.input.oninput = () => { if (!placed) place.value = ''; };
  value.input.setAttribute('autofocus', '');
  const titled = (label, field) => el('div', {class: 'data'}, span('', label), field.format, field.input), encoded = data => data && {base64: toBase64(data)};
  return new ActionDialog({
    title: original ? 'Send the record again' : 'Send a record', verb: 'Send',
    body: [el('p', {}, original ? 'The original stays, and a new record is added to ' : 'To ', quotedName(topic), '.'),
      fieldRow(titled('Key', key), el('label', {class: 'narrow'}, span('', 'Partition'), place)), titled('Value', value), headers.node],
    plan() {
      const record = {key: key.read(), value: value.read(), headers: headers.read()}, partition = place.value ? Number(place.value) : undefined;
      if ((record.key?.length ?? 0) + (record.value?.length ?? 0) > SEND_BYTES_MAX) throw new Incomplete(`Use kraft-admin produce for more than ${bytes(SEND_BYTES_MAX)}.`);
      return {
        actions: [{action: 'send_record', topic, partition, key: encoded(record.key), value: encoded(record.value),
          headers: record.headers.map(header => ({key: encoded(header.key), value: encoded(header.value)}))}],
        command: produceCommand(topic, partition, record),
        warning: record.key && !record.value && 'In a compacted topic, a null value deletes the earlier records with this key.',
      };
    },
    done({partition, offset}) {
      if (recordsPanel?.state.from === 'newest' && !recordsPanel.state.follow) recordsPanel.start();
      toast('good', 'Sent to ', el('a', {href: recordsHash(topic, {from: 'offset', at: offset, partition, open: true})}, `partition ${partition}, offset ${count(offset)}`));
    },
  });
}

// The list has only the start of large fields, so the record is read again.
async function resendRecord(topic, {partition, offset}) {
  const {records: [record]} = await get('records', {topic, partition, offset, end: offset + 1, show: 'all', preview: DETAIL_BYTES});
  if (!record) throw new Refusal('not_found', 'This record has been deleted meanwhile.');
  const {key, value, headers = [], headers_count: total = 0} = record;
  if ((key?.size ?? 0) + (value?.size ?? 0) > SEND_BYTES_MAX || headers.length < total || headers.some(header => header.key.truncated || header.value?.truncated))
    throw new Refusal('too_large', 'This record is too large to edit here. Use kraft-admin consume and produce.');
  if (headers.some(header => !/^[^\n]+$/.test(editableText(bytesOf(header.key)) ?? '')))
    throw new Refusal('malformed', 'The name of a header is not a line of text. Use kraft-admin consume and produce.');
  const whole = async part => record[part] && (record[part].truncated
    ? new Uint8Array(await (await request('record', {topic, partition, offset, part})).arrayBuffer()) : bytesOf(record[part]));
  return sendRecord(topic, {partition, key: await whole('key'), value: await whole('value'),
    headers: headers.map(header => ({key: bytesOf(header.key), value: header.value && bytesOf(header.value)}))});
}

const resendButtons = (topic, record) => INTERNAL_TOPICS.includes(topic) || (KINDS[record.kind] && !['aborted', 'undecided'].includes(record.kind)) ? []
  : [actionButton('Edit and send again', () => resendRecord(topic, record), 'small resend')];
