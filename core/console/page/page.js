// SPDX-License-Identifier: Apache-2.0
// What all parts of the console use. Everything from the server is inserted as text, never as markup.
'use strict';

const TIMEOUT_MS = 15000;
const byId = id => document.getElementById(id);
const isPhone = () => matchMedia('(max-width: 600px)').matches; // as in the style sheet; half of a small laptop's screen has 640

function fill(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) node.setAttribute(name, value);
  node.append(...children);
  return node;
}
const el = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);
const span = (className, ...children) => el('span', {class: className}, ...children);

// Replaces only what has changed, so that selections survive a refresh.
function replaceChanged(parent, children) {
  children.forEach((child, i) => {
    const old = parent.children[i];
    if (!old) parent.append(child);
    else if (child.tagName === 'TR') replaceChanged(old, [...child.children]);
    else if (!old.isEqualNode(child)) old.replaceWith(child);
  });
  while (parent.children.length > children.length) parent.lastChild.remove();
}
const patch = (parent, children) => keepingFocus(() => replaceChanged(parent, children));

// The hash holds a page's whole state, so that its link can be shared.
const hashOf = parameters => `#${new URLSearchParams(Object.entries(parameters).filter(([, value]) => value !== undefined))}`;

function button(label, action, attributes = {}) {
  const node = el('button', {type: 'button', class: 'button', ...attributes}, label);
  node.onclick = action;
  return node;
}

// ---- requests

// The node has answered, but not with what was asked for. `code` is the API's, or empty. `identity` is the request's.
class Refusal extends Error {
  constructor(code, message, identity) {
    super(message);
    this.code = code;
    this.identity = identity;
  }
}

async function request(path, query, identity = viewer.identity(), options = {}) {
  const url = new URL(`api/v1/${path}?${new URLSearchParams(query)}`, location.origin + location.pathname);
  const response = await fetch(url, {headers: {'Kraft-Viewer': identity}, signal: AbortSignal.timeout(TIMEOUT_MS), ...options});
  if (response.ok) return response;
  if (response.headers.get('Content-Type') !== 'application/json') throw new Refusal('', await response.text());
  const {error, message} = await response.json();
  throw new Refusal(error, message, identity);
}
const get = async (...args) => (await request(...args)).json();
const explain = error => error instanceof Refusal ? error.message : 'This node does not answer.';

// ---- values

function scaled(value, units) {
  let i = 0;
  for (; value >= 999.5 && i < units.length - 1; i++) value /= 1000;
  return (i ? value.toPrecision(3) : value) + units[i];
}
const count = value => value.toLocaleString('en');
const bytes = value => scaled(value, [' B', ' kB', ' MB', ' GB', ' TB', ' PB']);
const rate = value => `${bytes(value)}/s`;

// Sizes in configs are often powers of two, and 1 GiB is hard to recognize in 1.07 GB.
function configBytes(value) {
  const power = [4, 3, 2, 1].find(power => value >= 1024 ** power), number = value / 1024 ** power;
  return Number.isInteger(4 * number) ? `${number} ${'KMGT'[power - 1]}iB` : bytes(value);
}

const DURATION_UNITS = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min'], [1e3, 's'], [1, 'ms']];
const largestUnit = ms => DURATION_UNITS.find(([size]) => ms >= size) ?? DURATION_UNITS.at(-1);

function duration(ms) {
  const [size, unit] = largestUnit(ms);
  return `${Number((ms / size).toFixed(ms < 10 * size ? 1 : 0))} ${unit}`;
}

// A time that somebody has set is never rounded: 25 h, or 7 d 30 min.
function configTime(ms) {
  const [size, unit] = DURATION_UNITS.find(([size]) => ms >= size && ms % size === 0 && ms < 100 * size) ?? largestUnit(ms);
  return `${Math.floor(ms / size)} ${unit}${ms % size ? ` ${configTime(ms % size)}` : ''}`;
}
const latency = us => us < 1000 ? `${us} µs` : duration(us / 1000);
const plural = (number, noun, nouns = `${noun}s`) => `${count(number)} ${number === 1 ? noun : nouns}`;

// ---- times. All are in the browser's zone, and name it: 2027-01-04 14:22:03 +01:00.

// As a datetime-local input has it. Producers can send any number.
function localTime(ms) {
  const date = new Date(ms), shifted = new Date(ms - date.getTimezoneOffset() * 60000);
  return Number.isNaN(shifted.getTime()) ? String(ms) : shifted.toISOString().slice(0, -1);
}

// The offset at that time, which differs between summer and winter.
function zoneAt(ms) {
  const minutes = -Math.round(new Date(ms).getTimezoneOffset()), digits = number => String(Math.floor(number)).padStart(2, '0');
  return minutes ? `${minutes < 0 ? '-' : '+'}${digits(Math.abs(minutes) / 60)}:${digits(Math.abs(minutes) % 60)}` : 'UTC';
}

function exactMoment(ms) {
  const local = localTime(ms);
  return local.includes('T') ? `${local.replace('T', ' ')} ${zoneAt(ms)}` : local;
}
const moment = ms => exactMoment(ms).replace(/\.\d{3} /, ' ');
