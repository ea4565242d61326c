// SPDX-License-Identifier: Apache-2.0
// Tables whose rows are all in the page, and are sorted there. A Card has the node sort its rows instead.

// For a cell whose text does not have the order of its value, such as "2 MB".
const keyed = (key, content) => el('span', {'data-key': key}, content);

function sortKey(cell) {
  const shown = cell.querySelector('[data-key]')?.dataset.key ?? cell.textContent;
  const number = Number(shown.replaceAll(',', '').replace('−', '-').replace(/^–$/, '0'));
  return Number.isNaN(number) ? shown : number;
}

function sortRows(box, order) {
  const column = Math.abs(order) - 1, body = box.querySelector('tbody');
  const key = row => order ? sortKey(row.cells[column]) : Number(row.dataset.place);
  const compare = (a, b) => typeof a === 'number' && typeof b === 'number' ? a - b : String(a).localeCompare(String(b), 'en', {numeric: true});
  body.append(...[...body.rows].sort((a, b) => (order < 0 ? -1 : 1) * compare(key(a), key(b))));
  box.querySelectorAll('th').forEach((head, i) => head.setAttribute('aria-sort', {[i + 1]: 'ascending', [-i - 1]: 'descending'}[order] ?? 'none'));
  box.querySelector('.order').value = order;
}

// `columns` are [label, class]; a row is a list of cells. `kept.order` outlives the table: a column's number from 1, negative if it falls.
// So does `kept.fit`. Where room is short, the columns go from the right.
function sortableTable(columns, rows, kept = {order: 0}) {
  const sort = order => sortRows(box, kept.order = order);
  const head = ([label, className = ''], i) =>
    el('th', {class: className}, button(label, () => sort({[i + 1]: -i - 1, [-i - 1]: 0}[kept.order] ?? i + 1), {class: ''}));
  const orders = [[0, 'Sort by…'], ...columns.flatMap(([label], i) => [[i + 1, `${label} ↑`], [-i - 1, `${label} ↓`]])];
  const select = el('select', {class: 'order', 'aria-label': 'Sort'}, ...orders.map(([value, label]) => el('option', {value}, label)));
  const row = (cells, place) =>
    el('tr', {'data-place': place}, ...cells.map((cell, i) => el('td', {class: columns[i][1] ?? naming(i), 'data-label': columns[i][0]}, cell)));
  const box = el('div', {class: 'scroll'}, select, el('table', {}, el('thead', {}, el('tr', {}, ...columns.map(head))), el('tbody', {}, ...rows.map(row))));
  box.fit = kept.fit ??= new TableFit(columns.map(() => columnRank('', false)));
  select.onchange = () => sort(Number(select.value));
  sort(kept.order);
  return box;
}
