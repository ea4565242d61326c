// SPDX-License-Identifier: Apache-2.0
// The dialog in which a viewer fills in, checks and confirms an action, and the fields that it is made of.

const ACTION_TIMEOUT_MS = 60000, PREVIEW_DELAY_MS = 250, TOAST_MS = 6000, COMMAND_CHARACTERS = 2000;

async function act(action) {
  return get('actions', {}, viewer.identity(), {method: 'POST', body: JSON.stringify(action), referrerPolicy: 'same-origin', signal: AbortSignal.timeout(ACTION_TIMEOUT_MS)});
}

// Its arguments are words, or lists of them; those that are false or undefined are left out.
const adminCommand = (...words) => ['kraft-admin', ...words.flat(2).filter(word => word !== false && word !== undefined).map(word => shellWord(String(word)))].join(' ');

// The cluster words its advice for kraft-admin. Where the console has a control for the same step, that is named instead.
// Records that were set aside come back only by the command, so their advice stays.
// Pass only advice: a text that tells what has happened holds users' names, which may have the same words.
const CONSOLE_WORDS = [
  [/see 'kraft-admin history', then 'kraft-admin undo ID'/g, 'press Undo on the History page'],
  [/until 'kraft-admin accept ID'/g, 'until you press Accept on the History page'],
  [/'kraft-admin undo \d+' brings/g, 'Undo brings'],
  [/'kraft-admin undo \d+' waits until it is back/g, 'It is on its way back'],
  [/'kraft-admin accept [^' ]+'/g, 'Accept'],
  [/so undo it again with --as NAME/g, 'so undo it again under another name'],
  [/([Cc]hoose (?:a free|another)(?: one| name)?) with --as(?: NAME)?/g, '$1 in the field above'],
  [/with 'kraft-admin acls add'/g, 'on the ACLs page'],
  [/with 'kraft-admin groups reset-offsets'/g, 'with Reset offsets on the page of each group'],
  [/'kraft-admin txn list' shows/g, 'the Transactions page shows'],
  [/see 'kraft-admin health'/g, 'see the Overview page'],
];
const forConsole = advice => viewer.ways?.actions ? CONSOLE_WORDS.reduce((text, [command, control]) => text.replace(command, control), advice) : advice;

let opening = null; // the promise of a dialog that still fetches what it shows

function openOnce(open) {
  if (opening || document.querySelector('dialog[open]')) return;
  opening = open().catch(error => toast('critical', explain(error))).finally(() => { opening = null; });
}

// It shows only if the node has actions turned on. `open` is called once the viewer has logged in.
const actionButton = (label, open, className = '', attributes = {}) =>
  button(label, () => viewer.withLogin(() => openOnce(open)), {class: `button action ${className}`, ...attributes});

function toast(tone, ...parts) {
  const node = el('p', {class: `toast ${tone}`}, ...parts);
  byId('toasts').replaceChildren(node);
  setTimeout(() => node.remove(), TOAST_MS);
}

// The second half of the double click that has opened a dialog would take the focus from its field, or press one of its buttons.
function ignoreOpeningClick(dialog) {
  let clicked = false;
  function screen(event) {
    clicked ||= event.detail < 2;
    if (clicked) return;
    event.preventDefault();
    event.stopPropagation();
  }
  for (const type of ['mousedown', 'click']) dialog.addEventListener(type, screen, {capture: true});
}

function showDialog(title, ...children) {
  const dialog = el('dialog', {'aria-label': title}, el('h2', {}, title), ...children), opener = focusedPlace();
  dialog.onclose = () => {
    dialog.remove();
    returnFocus(opener);
  };
  ignoreOpeningClick(dialog);
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

// ---- fields

const textInput = (name, attributes = {}) => el('input', {class: 'field', name, autocomplete: 'off', spellcheck: false, ...attributes});
const labelled = (label, ...controls) => el('label', {}, span('', label), ...controls);
const fieldRow = (...fields) => el('div', {class: 'fields'}, ...fields);
const notice = (tone, ...parts) => el('p', {class: `notice ${tone}`}, ...parts);
const quotedName = name => el('b', {}, el('bdi', {}, visible(name)));

// `choices` are [value, label].
function choice(name, choices, chosen) {
  const select = el('select', {class: 'field', name}, ...choices.map(([value, label]) => el('option', {value}, label)));
  if (chosen !== undefined) select.value = chosen;
  return select;
}

// Rows that the viewer adds and removes. `make(item)` returns {nodes, read}; `item` is undefined for a new row.
function rowList(label, addLabel, items, make) {
  const rows = new Map(), list = el('div', {class: 'rows'});
  const changed = () => list.dispatchEvent(new Event('input', {bubbles: true}));
  function add(item) {
    const {nodes, read} = make(item), row = el('div', {class: 'fields'}, ...nodes);
    row.append(button('×', () => {
      rows.delete(row);
      row.remove();
      changed();
    }, {class: 'button remove', 'aria-label': 'Remove'}));
    rows.set(row, read);
    return list.appendChild(row);
  }
  items.forEach(item => add(item));
  const more = button(addLabel, () => add().querySelector('.field').focus(), {class: 'button small add'});
  return {node: el('fieldset', {}, el('legend', {}, label), list, more), read: () => [...rows.values()].map(read => read()).filter(Boolean)};
}

const previewTable = (columns, rows) => fill(sortableTable(columns, rows), {class: 'scroll preview'}, []);

// ---- the dialog

// What the viewer has entered cannot be sent yet.
class Incomplete extends Error {}

// `plan(fields)` returns {actions, command, warning, trial}, or throws Incomplete. `preview(result)` shows a dry run of `trial`, or else
// of the first action, which must succeed first. `confirm` is a name that the viewer has to type. `done(result, fields)` follows a success.
//
// Its `stage` is one of these. An edit leads to one of the first three.
//   incomplete  there is no plan
//   ready       the plan can be carried out
//   checking    its dry run is pending
//   queued      the same, and the viewer has pressed Enter
//   refused     the dry run has failed
//   running     the actions are under way
class ActionDialog {
  constructor({title, body, verb, danger = false, confirm, plan, preview, done}) {
    Object.assign(this, {danger, confirm, plan, preview, done, planned: null, stage: 'incomplete'});
    this.outlook = el('div', {class: 'outlook'});
    this.problem = el('p', {class: 'notice critical', role: 'alert', hidden: ''});
    this.line = el('code');
    this.copy = copyButton('Copy', () => this.planned.command);
    this.submit = el('button', {class: 'button primary'}, verb);
    this.cancel = button('Cancel', () => this.dialog.close());
    const confirmation = confirm === undefined ? [] : [labelled(span('', 'Type ', quotedName(confirm), ' to confirm'), textInput('confirmation'))];
    this.form = el('form', {}, ...body, this.outlook, ...confirmation, el('div', {class: 'equivalent'}, this.line, this.copy), this.problem,
      el('div', {class: 'buttons'}, this.cancel, this.submit));
    this.form.oninput = event => {
      if (event.target.name !== 'confirmation') this.update();
      else this.enter(this.stage === 'queued' ? 'checking' : this.stage);
    };
    this.form.onkeydown = event => { // a browser submits no form whose button is disabled
      if (event.key !== 'Enter' || event.isComposing || !(event.ctrlKey || event.metaKey || event.target.matches('input'))) return;
      event.preventDefault();
      if (!event.repeat) this.proceed();
    };
    this.form.onsubmit = event => {
      event.preventDefault();
      this.proceed();
    };
    this.update();
    this.dialog = showDialog(title, this.form);
    this.dialog.oncancel = () => this.stage !== 'running';
    (this.form.querySelector('[autofocus]') ?? this.form.querySelector('.field') ?? this.cancel).focus();
  }

  update() {
    let hint = '';
    try {
      this.planned = this.plan(this.form.elements);
    } catch (error) {
      if (!(error instanceof Incomplete)) throw error;
      [this.planned, hint] = [null, error.message];
    }
    const {command, warning} = this.planned ?? {};
    this.line.className = command ? 'command' : 'hint';
    this.line.textContent = command?.length > COMMAND_CHARACTERS ? `${command.slice(0, COMMAND_CHARACTERS)} … (Copy has all of it)` : command ?? hint;
    this.copy.hidden = !command;
    this.problem.hidden = true;
    this.submit.classList.toggle('danger', this.danger || Boolean(warning));
    clearTimeout(this.timer);
    if (this.preview && this.planned) this.timer = setTimeout(() => this.tryOut(this.planned), PREVIEW_DELAY_MS);
    else this.outlook.replaceChildren(...warning ? [notice('warning', warning)] : []);
    this.enter(!this.planned ? 'incomplete' : this.preview ? 'checking' : 'ready');
  }

  isConfirmed() {
    return this.confirm === undefined || this.form.elements.confirmation.value === this.confirm;
  }

  enter(stage) {
    this.stage = stage;
    this.submit.disabled = stage !== 'ready' || !this.isConfirmed();
    this.cancel.disabled = this.form.inert = stage === 'running';
    this.form.setAttribute('aria-busy', ['checking', 'queued', 'running'].includes(stage));
  }

  proceed() {
    if (!this.isConfirmed()) return;
    if (this.stage === 'ready') this.run();
    else if (this.stage === 'checking') this.enter('queued');
  }

  fail(error, text = explain(error)) {
    Object.assign(this.problem, {hidden: false, textContent: forConsole(text)});
    if (error.code !== 'login_required') return;
    viewer.expire(error);
    viewer.withLogin(() => this.update());
  }

  async tryOut(planned) {
    const [result, error] = await act({...planned.trial ?? planned.actions[0], dry_run: true}).then(answer => [answer], failure => [null, failure]);
    if (planned !== this.planned || !this.dialog.open) return;
    const wasQueued = this.stage === 'queued';
    this.outlook.replaceChildren(...error ? [] : this.preview(result));
    if (planned.warning) this.outlook.append(notice('warning', planned.warning));
    this.enter(error ? 'refused' : 'ready');
    if (error) return this.fail(error);
    const harms = Boolean(this.danger || planned.warning || result.destroys?.length || result.warnings?.length);
    if (harms) this.submit.classList.add('danger');
    if (wasQueued) this.resume(harms);
  }

  // An Enter from before the dry run is no consent to a harm that the viewer can read of only now.
  resume(harms) {
    if (!harms) return this.proceed();
    this.outlook.append(el('p', {class: 'effect', role: 'status'}, 'Read this first, and press Enter again to go on.'));
    this.submit.focus();
  }

  async run() {
    const {actions} = this.planned, focused = document.activeElement;
    let result, finished = 0;
    this.problem.hidden = true;
    this.enter('running');
    try {
      for (; finished < actions.length; finished++) result = await act(actions[finished]);
      await this.done(result, this.form.elements, actions);
      this.dialog.close();
    } catch (error) {
      const text = error instanceof Refusal ? error.message : 'This node does not answer. Check the result before you try again.';
      this.enter('ready');
      focused.focus();
      this.fail(error, finished > 0 && finished < actions.length ? `Only the first step was done. ${text}` : text);
      this.problem.scrollIntoView({block: 'nearest'});
    }
    refresh();
  }
}
