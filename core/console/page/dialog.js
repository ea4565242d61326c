// SPDX-License-Identifier: Apache-2.0
// The dialog in which a viewer fills in, checks and confirms an action, and the fields that it is made of.

const ACTION_TIMEOUT_MS = 60000, PREVIEW_DELAY_MS = 250, TOAST_MS = 6000, COMMAND_CHARACTERS = 2000;

async function act(action) {
  return get('actions', {}, viewer.identity(), {method: 'POST', body: JSON.stringify(action), referrerPolicy: 'same-origin', signal: AbortSignal.timeout(ACTION_TIMEOUT_MS)});
}

// Its arguments are words, or lists of them; those that are false or undefined are left out.
const adminCommand = (...words) => ['kraft-admin', ...words.flat(2).filter(word => word !== false && word !== undefined).map(word => shellWord(String(word)))].join(' ');

// It shows only if the node has actions turned on. `open` is called once the viewer has logged in.
const actionButton = (label, open, className = '', attributes = {}) =>
  button(label, () => viewer.withLogin(() => open().catch(error => toast('critical', explain(error)))), {class: `button action ${className}`, ...attributes});

function toast(tone, ...parts) {
  const node = el('p', {class: `toast ${tone}`}, ...parts);
  byId('toasts').replaceChildren(node);
  setTimeout(() => node.remove(), TOAST_MS);
}

function showDialog(title, ...children) {
  const dialog = el('dialog', {'aria-label': title}, el('h2', {}, title), ...children);
  dialog.onclose = () => dialog.remove();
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
class ActionDialog {
  constructor({title, body, verb, danger = false, confirm, plan, preview, done}) {
    Object.assign(this, {danger, confirm, plan, preview, done, planned: null, ready: false, busy: false});
    this.outlook = el('div', {class: 'outlook'});
    this.problem = el('p', {class: 'notice critical', role: 'alert', hidden: ''});
    this.line = el('code');
    this.copy = copyButton('Copy', () => this.planned.command);
    this.submit = el('button', {class: 'button primary'}, verb);
    this.cancel = button('Cancel', () => this.dialog.close());
    const confirmation = confirm === undefined ? [] : [labelled(span('', 'Type ', quotedName(confirm), ' to confirm'), textInput('confirmation'))];
    this.form = el('form', {}, ...body, this.outlook, ...confirmation, el('div', {class: 'equivalent'}, this.line, this.copy), this.problem,
      el('div', {class: 'buttons'}, this.cancel, this.submit));
    this.form.oninput = event => event.target.name === 'confirmation' ? this.drawButtons() : this.update();
    this.form.onkeydown = event => {
      if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) this.form.requestSubmit();
    };
    this.form.onsubmit = event => {
      event.preventDefault();
      if (!this.submit.disabled) this.run();
    };
    this.update();
    this.dialog = showDialog(title, this.form);
    this.dialog.oncancel = () => !this.busy;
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
    this.ready = !this.preview;
    clearTimeout(this.timer);
    if (this.preview && this.planned) this.timer = setTimeout(() => this.tryOut(this.planned), PREVIEW_DELAY_MS);
    else this.outlook.replaceChildren(...warning ? [notice('warning', warning)] : []);
    this.drawButtons();
  }

  drawButtons() {
    const confirmed = this.confirm === undefined || this.form.elements.confirmation.value === this.confirm;
    this.submit.disabled = this.busy || !this.planned || !this.ready || !confirmed;
    this.cancel.disabled = this.busy;
    this.form.setAttribute('aria-busy', this.busy || (Boolean(this.planned) && !this.ready && this.problem.hidden));
  }

  fail(error, text = explain(error)) {
    Object.assign(this.problem, {hidden: false, textContent: text});
    if (this.busy) this.problem.scrollIntoView({block: 'nearest'}); // but not while the viewer types
    if (error.code !== 'login_required') return;
    viewer.expire(error);
    viewer.withLogin(() => this.update());
  }

  async tryOut(planned) {
    const [result, error] = await act({...planned.trial ?? planned.actions[0], dry_run: true}).then(answer => [answer], failure => [null, failure]);
    if (planned !== this.planned) return;
    this.outlook.replaceChildren(...error ? [] : this.preview(result));
    if (planned.warning) this.outlook.append(notice('warning', planned.warning));
    if (error) this.fail(error);
    else if (result.destroys?.length || result.warnings?.length) this.submit.classList.add('danger');
    this.ready = !error;
    this.drawButtons();
  }

  async run() {
    const {actions} = this.planned;
    let result, finished = 0;
    this.busy = this.problem.hidden = true;
    this.drawButtons();
    try {
      for (; finished < actions.length; finished++) result = await act(actions[finished]);
      await this.done(result, this.form.elements, actions);
      this.dialog.close();
    } catch (error) {
      const text = error instanceof Refusal ? error.message : 'This node does not answer. Check the result before you try again.';
      this.fail(error, finished > 0 && finished < actions.length ? `Only the first step was done. ${text}` : text);
    }
    this.busy = false;
    this.drawButtons();
    refresh();
  }
}
