// SPDX-License-Identifier: Apache-2.0
// Shows the bytes of a key, a value or a header: as text, as formatted JSON or as a hex dump.
// A field is {size, truncated} with either `text` or `hex`, or null. It may add `decoded`, which is a field of JSON, and a `note`.

const LINE_CHARACTERS = 300, DUMP_BYTES = 65536, MARKS_MAX = 200, JSON_DEPTH_MAX = 40, JSON_COLOURS_MAX = 20000;
const FORMATS = {text: 'Text', hex: 'Hex', integer: 'Integer', float: 'Float', uuid: 'UUID', protobuf: 'Protobuf'}; // that a viewer can choose
const FORMAT_NAMES = {...FORMATS, avro: 'Avro', json: 'JSON Schema', connect: 'Connect', internal: 'Internal'};

const bytesOf = field => field.hex === undefined ? new TextEncoder().encode(field.text)
  : Uint8Array.from(field.hex.match(/../g) ?? [], digits => parseInt(digits, 16));
const absent = label => span('absent', label);
const foldCase = text => text.replace(/[A-Z]+/g, letters => letters.toLowerCase()); // as the server's search does

// Control characters, and those that would reverse the text around them, become visible.
const visible = text => text.replace(/[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069]/g,
  character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);

function marked(text, search) {
  const folded = search ? foldCase(text) : '', needle = foldCase(search), parts = [];
  let at = 0;
  for (let found; search && parts.length < 2 * MARKS_MAX && (found = folded.indexOf(needle, at)) >= 0; at = found + needle.length)
    parts.push(visible(text.slice(at, found)), el('mark', {}, visible(text.slice(found, found + needle.length))));
  return [...parts, visible(text.slice(at))];
}

const formatLabel = ({format, guessed}) => FORMAT_NAMES[format] + (guessed ? '?' : '');
const sentence = note => `${note[0].toUpperCase()}${visible(note.slice(1))}.`;

// The node sends text wherever it can.
const asHex = field => field && {size: field.size, truncated: field.truncated, hex: field.hex ?? Array.from(bytesOf(field), byte => byte.toString(16).padStart(2, '0')).join('')};

function oneLine(field, search, characters = LINE_CHARACTERS) {
  if (field === null || field.size === 0) return [absent(field ? 'empty' : 'null')];
  if (field.decoded) return [span('state idle', formatLabel(field.decoded)), ...oneLine(field.decoded, search, characters)];
  if (field.hex === undefined) return marked(field.text.slice(0, characters), search);
  return [el('span', {class: 'state idle', title: field.note ?? ''}, 'hex'), field.hex.slice(0, characters).replace(/..(?=.)/g, '$& ')];
}

function hexDump(data) {
  const lines = [], [width, places, columns] = isPhone() ? [8, 4, 23] : [16, 8, 48];
  for (let at = 0; at < data.length; at += width) {
    const row = [...data.subarray(at, at + width)];
    const digits = row.map((byte, i) => (i === 8 ? ' ' : '') + byte.toString(16).padStart(2, '0')).join(' ');
    const letters = String.fromCharCode(...row.map(byte => byte >= 32 && byte < 127 ? byte : 46));
    lines.push(`${at.toString(16).padStart(places, '0')}  ${digits.padEnd(columns)}  ${letters}`);
  }
  return lines.join('\n');
}

function isJson({text, truncated}) {
  if (text === undefined || !/^\s*[[{]/.test(text)) return false;
  if (truncated) return /^[\s[]*(\{\s*"|["\d-])/.test(text);
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

// Works on the text, so that large numbers, repeated names and a cut-off end stay as they are.
function formatJson(text, search) {
  const tokens = text.match(/"[^"\\]*(?:\\[^][^"\\]*)*(?:"|\\?$)|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g), out = document.createDocumentFragment();
  let depth = 0, plain = '';
  const newLine = () => `\n${'  '.repeat(Math.max(0, Math.min(depth, JSON_DEPTH_MAX)))}`;
  tokens.forEach((token, i) => {
    if (token === '{' || token === '[') {
      depth++;
      plain += token + newLine();
    } else if (token === '}' || token === ']') {
      depth--;
      plain += newLine() + token;
    } else if (token === ',' || token === ':') {
      plain += token + (token === ',' ? newLine() : ' ');
    } else if (i > JSON_COLOURS_MAX || '{['.includes(token[0])) {
      plain += visible(token);
    } else {
      out.append(plain, span(`json-${token[0] !== '"' ? 'literal' : tokens[i + 1] === ':' ? 'name' : 'string'}`, ...marked(token, search)));
      plain = '';
    }
  });
  out.append(plain);
  return out;
}

// The button says for a moment how it went. The clipboard API exists only on HTTPS and localhost.
function copyButton(label, text) {
  const node = button(label, () => {
    document.oncopy = event => {
      event.clipboardData.setData('text/plain', text());
      event.preventDefault();
    };
    node.textContent = document.execCommand('copy') ? 'Copied' : 'Cannot copy';
    document.oncopy = null;
    setTimeout(() => { node.textContent = label; }, 1500);
  }, {class: 'button small'});
  return node;
}

// A titled box with a button for each way to show the field. `download` saves all of it.
function contents(title, field, search, download) {
  const {decoded, note} = field ?? {};
  const facts = [field === null ? 'null' : field.size ? bytes(field.size) : 'empty', decoded?.guessed && 'the format is a guess',
    decoded?.schema_id && `schema ${decoded.schema_id}`, decoded?.type && visible(decoded.type)];
  const caption = el('div', {class: 'caption'}, el('h4', {}, title), span('soft', facts.filter(Boolean).join(' · ')));
  if (!field?.size && !decoded) return el('div', {}, caption);
  const data = bytesOf(field), box = el('pre', {tabindex: 0, 'aria-label': title}), cut = el('p', {class: 'notice idle'});
  const text = field.text ?? new TextDecoder().decode(data), format = decoded && formatLabel(decoded);
  const views = {
    ...decoded ? {[format]: () => [formatJson(decoded.text || '""', search)]} : isJson(field) ? {JSON: () => [formatJson(text, search)]} : {},
    Text: () => marked(text, search),
    Hex: () => [hexDump(data.subarray(0, DUMP_BYTES))],
  };
  const choices = Object.keys(views).map(name => button(name, () => show(name), {class: 'button small'}));
  let shown;
  const copy = copyButton('Copy', () => shown.text ?? shown.hex);
  function show(name) {
    shown = name === format ? decoded : field;
    const length = Math.min(bytesOf(shown).length, name === 'Hex' ? DUMP_BYTES : Infinity);
    box.className = name === format ? 'json' : name.toLowerCase();
    box.replaceChildren(...views[name]());
    cut.textContent = `These are the first ${bytes(length)} of ${bytes(shown.size)}. ${name === format ? 'kraft-admin consume prints' : 'Download it to see'} the rest.`;
    cut.hidden = length === shown.size;
    copy.hidden = shown.truncated;
    for (const choice of choices) choice.setAttribute('aria-pressed', choice.textContent === name);
  }
  show(decoded || field.hex === undefined ? Object.keys(views)[0] : 'Hex');
  caption.append(...choices, span('aside'), copy,
    button('Download', download, {class: 'button small download'}));
  return el('div', {class: title.toLowerCase()}, caption, box, cut, ...note ? [el('p', {class: 'notice warning note'}, sentence(note))] : []);
}
