// SPDX-License-Identifier: Apache-2.0
// The history: the cells of its table, and the dialogs that undo and accept an entry.

const isStored = entry => ['topic_deleted', 'records_removed', 'offsets_changed'].includes(entry.type); // the cluster undoes it by itself
const entryText = entry => el('p', {}, quotedName(entry.id), `: ${visible(entry.what)}`);

function undoState(name, entry) {
  if (name === 'kept') return span('state good', entry.until_ms === null ? 'until accepted' : `for ${duration(Math.max(0, entry.until_ms - overview.time))}`);
  return span(`state ${name === 'undoing' ? 'busy' : 'idle'}`, ['final', 'gone'].includes(name) ? 'no' : name);
}

async function undoEntry(entry) {
  if (!isStored(entry)) {
    const dialog = showDialog('Undo', el('form', {method: 'dialog'}, entryText(entry), el('p', {}, 'Records that were set aside come back with this command:'),
      el('div', {class: 'equivalent'}, command(adminCommand('undo', entry.id))), el('div', {class: 'buttons'}, button('Close', () => dialog.close()))));
    return dialog;
  }
  const isOfGroup = entry.type === 'offsets_changed'; // its outcome has the group's name, and no advice
  const name = isOfGroup ? [] : [labelled('Name of the topic that comes back', textInput('as', {maxlength: 249, placeholder: 'Default'}))];
  return new ActionDialog({
    title: 'Undo', verb: 'Undo', body: [entryText(entry), ...name],
    preview: ({outcome}) => [el('p', {class: 'effect'}, `Afterwards: ${visible(isOfGroup ? outcome : forConsole(outcome))}`)],
    plan(fields) {
      const as = fields.as?.value.trim() || undefined;
      return {actions: [{action: 'undo', id: entry.id, as}], command: adminCommand('undo', entry.id, option('as', as))};
    },
    done() {
      navigate();
      toast('good', 'Began to undo ', quotedName(entry.id));
    },
  });
}

async function acceptEntry(entry) {
  return new ActionDialog({
    title: 'Accept', verb: 'Accept', danger: true, body: [entryText(entry), el('p', {}, visible(forConsole(entry.next)))],
    preview: result => [...showImpact(result), ...result.warnings.map(warning => notice('warning', visible(warning)))],
    plan: () => ({actions: [{action: 'accept', id: entry.id}], command: adminCommand('accept', entry.id)}),
    done() {
      navigate();
      toast('good', 'Accepted ', quotedName(entry.id));
    },
  });
}

const entryButtons = (_, entry) => entry.state === 'undoing' ? '' : rowButtons(entry,
  ...entry.state === 'kept' ? [actionButton('Undo', () => undoEntry(entry), 'small')] : [], actionButton('Accept', () => acceptEntry(entry), 'small risky'));
