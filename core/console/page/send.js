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

// JSON that the node writes by a schema. `schema` and `message` are undefined for their defaults.
class BySchema {
  constructor(json, schema, message) {
    Object.assign(this, {json, schema: schema || undefined, message: message || undefined});
  }
}

// Strings keep their spaces, and numbers their digits.
const compactJson = text => text.replace(/("[^"\\]*(?:\\[^][^"\\]*)*")|\s+/g, (_, string) => string ?? '');
const indentedJson = text => formatJson(text, '').textContent;

// A key, a value or a part of a header, as text or in hex. `data` and the result of read() are bytes or null.
// In an `optional` one, no text means null. JSON behind a schema id is edited as text and keeps the id.
// With `schemas`, read() may give a BySchema. `decoded` is one that stands for `data`.
function dataField(label, data, {rows = 1, optional = false, placeholder = '', schemas = false, decoded} = {}) {
  const framed = data?.[0] === 0 && !decoded && editableText(data.subarray(SCHEMA_PREFIX_BYTES))?.startsWith('{');
  const prefix = framed ? data.subarray(0, SCHEMA_PREFIX_BYTES) : null, name = label.toLowerCase();
  const input = el('textarea', {class: 'field mono', name, rows, placeholder, spellcheck: false, 'aria-label': label});
  const format = choice('format', [['text', 'Text'], ...schemas ? [['schema', 'JSON by a schema']] : [], ...framed ? [['framed', 'Schema id + text']] : [],
    ['hex', 'Hex'], ...optional ? [] : [['null', 'Null']]]);
  const schema = textInput(`${name}_schema`, {value: decoded?.schema ?? '', placeholder: `The latest of this topic's ${name}s`, title: 'An id, a GUID or a subject'});
  const message = textInput(`${name}_message`, {value: decoded?.message ?? '', placeholder: 'The first'});
  const naming = fieldRow(labelled('Schema', schema), labelled('Protobuf message', message));
  let shown, json = decoded && (rows > 1 ? indentedJson(decoded.json) : decoded.json);
  function setFormat(wanted) {
    shown = format.value = wanted;
    input.disabled = shown === 'null';
    naming.hidden = shown !== 'schema';
  }
  function show(wanted, content) {
    if (wanted === 'schema') {
      setFormat(wanted);
      input.value = json ?? editableText(content ?? new Uint8Array()) ?? '';
      return;
    }
    const isFramed = wanted === 'framed' && content && prefix.every((byte, i) => content[i] === byte);
    const text = wanted === 'hex' || !content || (optional && !content.length) ? null : editableText(isFramed ? content.subarray(prefix.length) : content);
    setFormat(content && text === null && wanted !== 'null' ? 'hex' : wanted);
    input.value = shown === 'hex' ? toHex(content ?? []) : text ?? '';
  }
  function read() {
    if (shown === 'null' || (optional && (shown === 'text' || shown === 'schema') && !input.value)) return null;
    if (shown === 'schema') return new BySchema(input.value, schema.value.trim(), message.value.trim());
    const text = new TextEncoder().encode(input.value), hex = input.value.replace(/\s/g, '');
    if (shown !== 'hex') return shown === 'framed' ? Uint8Array.from([...prefix, ...text]) : text;
    if (hex.length % 2 || /[^\da-f]/i.test(hex)) throw new Incomplete(`${label}: hex needs two digits for each byte.`);
    return bytesOf({hex});
  }
  // The hex of a decoded field is the original's, and its JSON is kept for the way back.
  function content() {
    if (shown !== 'schema') return read();
    if (decoded) json = input.value;
    return decoded && format.value === 'hex' ? data : new TextEncoder().encode(input.value);
  }
  format.setAttribute('aria-label', `Format of ${label}`);
  format.oninput = () => {
    try {
      show(format.value, content());
    } catch {
      setFormat(format.value); // what was typed is no hex, so it stays as it is
    }
  };
  if (decoded) show('schema');
  else if (framed) show('framed', data);
  else show(data === null && !optional ? 'null' : 'text', data);
  const untouched = decoded && JSON.stringify(read());
  // Unless it is edited, a decoded field keeps its bytes, which its JSON may not tell apart from others.
  const original = () => JSON.stringify(shown === 'schema' && read()) === untouched ? data : read();
  return {input, format, naming, read: original};
}

function produceCommand(topic, partition, {key, value, headers}) {
  const line = data => {
    const text = data instanceof BySchema ? compactJson(data.json) : data?.length && editableText(data);
    return text && !/\p{C}/u.test(text) ? text : null;
  };
  const json = data => data instanceof BySchema ? compactJson(data.json) : JSON.stringify(data && (editableText(data) ?? {base64: toBase64(data)}));
  const naming = (part, data) => data instanceof BySchema
    ? [option(`${part}-schema`, data.schema ?? 'latest'), option(`${part}-message`, data.message)].flat()
    : part === 'value' && key instanceof BySchema && option('value-schema', 'none');
  const piped = (input, ...words) => `printf '%s\\n' ${shellWord(input)} | ${adminCommand('produce', option('topic', topic), option('partition', partition),
    naming('key', key), naming('value', value), ...words)}`;
  if (line(value) && (!key || line(key)) && headers.every(header => line(header.value) && /^[^=]+$/.test(line(header.key) ?? '')))
    return piped(line(value), option('key', line(key) ?? undefined), headers.map(header => option('header', `${line(header.key)}=${line(header.value)}`)));
  const list = headers.map(header => `{"key":${json(header.key)},"value":${json(header.value)}}`);
  return piped(`{"key":${json(key)},"value":${json(value)},"headers":[${list}]}`, option('format', 'json'));
}

// `original` is {partition, key, value, headers} with bytes, and `decoded` with a BySchema for the key or the value.
async function sendRecord(topic, original) {
  const {partitions} = await rowOf('topics', {topic}), empty = new Uint8Array(), start = original ?? {key: null, value: empty, headers: []};
  const indexes = new Set([...Array(Math.min(partitions, PARTITION_CHOICES_MAX)).keys(), ...original ? [original.partition] : []]);
  const place = choice('partition', [['', 'By key'], ...[...indexes].map(index => [index, String(index)])], original?.partition ?? '');
  const {schemas} = viewer.ways, {decoded = {}} = start;
  const key = dataField('Key', start.key, {optional: true, placeholder: 'No key', schemas, decoded: decoded.key});
  const value = dataField('Value', start.value, {rows: 7, schemas, decoded: decoded.value});
  const headers = rowList('Headers', 'Add a header', start.headers, (header = {key: empty, value: empty}) => {
    const name = textInput('name', {value: editableText(header.key), placeholder: 'Name', 'aria-label': 'Name of the header'}), content = dataField('Header', header.value, {placeholder: 'Value'});
    return {nodes: [name, content.input, content.format], read: () => (name.value || content.input.value) && {key: new TextEncoder().encode(name.value), value: content.read()}};
  });
  let placed = false; // the viewer has chosen a partition
  place.oninput = () => { placed = true; };
  key.input.oninput = () => { if (!placed) place.value = ''; };
  value.input.setAttribute('autofocus', '');
  const titled = (label, field) => el('div', {class: 'data'}, span('', label), field.format, field.input, field.naming);
  const encoded = data => data instanceof BySchema ? data : data && {base64: toBase64(data)}, size = data => (data?.json ?? data)?.length ?? 0;
  return new ActionDialog({
    title: original ? 'Send the record again' : 'Send a record', verb: 'Send',
    body: [el('p', {}, original ? 'The original stays, and a new record is added to ' : 'To ', quotedName(topic), '.'),
      fieldRow(titled('Key', key), el('label', {class: 'narrow'}, span('', 'Partition'), place)), titled('Value', value), headers.node],
    plan() {
      const record = {key: key.read(), value: value.read(), headers: headers.read()}, partition = place.value ? Number(place.value) : undefined;
      if (size(record.key) + size(record.value) > SEND_BYTES_MAX) throw new Incomplete(`Use kraft-admin produce for more than ${bytes(SEND_BYTES_MAX)}.`);
      return {
        actions: [{action: 'send_record', topic, partition, key: encoded(record.key), value: encoded(record.value),
          headers: record.headers.map(header => ({key: encoded(header.key), value: encoded(header.value)}))}],
        command: produceCommand(topic, partition, record),
        warning: record.key && !record.value && 'In a compacted topic, a null value deletes the earlier records with this key.',
      };
    },
    done({partition, offset, warnings = []}) {
      if (recordsPanel?.state.from === 'newest' && !recordsPanel.state.follow) recordsPanel.start();
      const sent = el('a', {href: recordsHash(topic, {from: 'offset', at: offset, partition, open: true})}, `partition ${partition}, offset ${count(offset)}`);
      toast(warnings.length ? 'warning' : 'good', 'Sent to ', sent, ...warnings.map(warning => `. ${sentence(warning)}`));
    },
  });
}

// The list has only the start of large fields, so the record is read again.
async function resendRecord(topic, {partition, offset}) {
  const {records: [record]} = await new Source({}).decoded({topic, partition, offset, end: offset + 1, show: 'all', preview: DETAIL_BYTES,
    key_format: 'editable', value_format: 'editable'});
  if (!record) throw new Refusal('not_found', 'This record has been deleted meanwhile.');
  const {key, value, headers = [], headers_count: total = 0} = record;
  if ((key?.size ?? 0) + (value?.size ?? 0) > SEND_BYTES_MAX || headers.length < total || headers.some(header => header.key.truncated || header.value?.truncated))
    throw new Refusal('too_large', 'This record is too large to edit here. Use kraft-admin consume and produce.');
  if (headers.some(header => !/^[^\n]+$/.test(editableText(bytesOf(header.key)) ?? '')))
    throw new Refusal('malformed', 'The name of a header is not a line of text. Use kraft-admin consume and produce.');
  const whole = async part => record[part] && (record[part].truncated
    ? new Uint8Array(await (await request('record', {topic, partition, offset, part})).arrayBuffer()) : bytesOf(record[part]));
  const bySchema = ({schema_id: id, format, type, text, truncated} = {}) =>
    id && (format === 'avro' || type) && !truncated ? new BySchema(text, id, format === 'protobuf' && type) : undefined;
  return sendRecord(topic, {partition, key: await whole('key'), value: await whole('value'), decoded: {key: bySchema(key?.decoded), value: bySchema(value?.decoded)},
    headers: headers.map(header => ({key: bytesOf(header.key), value: header.value && bytesOf(header.value)}))});
}

const resendButtons = (topic, record) => INTERNAL_TOPICS.includes(topic) || (KINDS[record.kind] && !['aborted', 'undecided'].includes(record.kind)) ? []
  : [actionButton('Edit and send again', () => resendRecord(topic, record), 'small resend')];
