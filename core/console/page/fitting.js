// SPDX-License-Identifier: Apache-2.0
// Fits a table into its card. A table that is too wide lifts overlong names above their rows, then hides columns, and only on a
// phone becomes a list.

const EDGE_PIXELS = 12; // the last column that shows has a wider margin than it was measured with

// The fields that say what a row is about. Their columns stay, as do the first one, the buttons and the one that sorts the table.
const NAME_FIELDS = ['topic', 'partition', 'group', 'what', 'value', 'resource', 'path'];
// The columns that go last, from the very last on: states, when and by whom, addresses, and then what a list is opened for.
const VITAL_FIELDS = ['state', 'role', 'permission', 'outlook', 'time_ms', 'by', 'address', 'host', 'user', 'operation', 'resource_type', 'pattern', 'restart', 'last_error',
  'error', 'problem', 'reason', 'lag', 'lag_records', 'retention_ms', 'cleanup_policy', 'lag_ms', 'committed', 'leader', 'replicas', 'copied', 'capacity', 'size'];

// The class of a cell. The column of a name is never hidden, so one overlong name would push all others out.
const naming = (index, field) => index === 0 || NAME_FIELDS.includes(field) ? 'naming' : '';
const LIFTABLE = '.naming .overlong:not(.prose *)'; // as in the style sheet

// Of two columns, the one with the lower rank is hidden first. A minor column is one that the overview leaves out. Vital ones rank above these.
const RANKS = {empty: 0, minor: 1, ordinary: 2};

function columnRank(field, isMinor) {
  if (NAME_FIELDS.includes(field)) return Infinity;
  if (VITAL_FIELDS.includes(field)) return RANKS.ordinary + VITAL_FIELDS.length - VITAL_FIELDS.indexOf(field);
  return isMinor ? RANKS.minor : RANKS.ordinary;
}

// What a table keeps from one drawing to the next. `ranks` has one for each column. `mode` is 'fit', or 'all' once the viewer has
// asked for the hidden columns.
class TableFit {
  constructor(ranks) {
    Object.assign(this, {ranks, widths: [], lifted: false, mode: 'fit', scrollLeft: 0});
  }

  // Figures change their width with each refresh, and a column at the edge would come and go. So a column keeps the
  // widest measure that it has had, until the table shows other rows or the window changes.
  measure(table) {
    table.classList.add('measured');
    this.widths = [...table.tHead.rows[0].cells].map((head, i) => Math.max(this.widths[i] ?? 0, head.getBoundingClientRect().width));
    table.classList.remove('measured');
  }

  forget() {
    this.widths = [];
    this.lifted = false;
  }

  // The indexes of the columns for which there is no room. Of equals, the leftmost stays. One without any value goes first.
  // The room that a wide column leaves goes to narrower ones, but none of those stays in place of a vital one.
  surplus(table, room) {
    const heads = [...table.tHead.rows[0].cells], rows = [...table.tBodies[0].rows];
    const rank = i => {
      if (i === 0 || heads[i].matches('[aria-sort=ascending], [aria-sort=descending]')) return Infinity;
      return rows.every(row => row.cells[i].querySelector(':scope > .unknown')) ? RANKS.empty : this.ranks[i];
    };
    const columns = heads.map((_, index) => ({index, rank: rank(index)})), surplus = [];
    for (const {index, rank} of columns.sort((a, b) => b.rank - a.rank || a.index - b.index)) {
      if (rank === Infinity || this.widths[index] <= room) {
        room -= this.widths[index];
      } else {
        surplus.push(index);
        if (rank > RANKS.ordinary) room = 0;
      }
    }
    return surplus.sort((a, b) => a - b);
  }

  // Says below the table what is hidden, and lets the viewer scroll to it instead.
  note(box, labels) {
    const toggle = button(this.mode === 'all' ? 'Fit the window' : 'Show all columns', () => {
      this.mode = this.mode === 'all' ? 'fit' : 'all';
      fitTable(box);
    }, {class: 'link'});
    return [span('', this.mode === 'all' ? 'The table scrolls sideways.' : `Hidden: ${labels.join(', ')}.`), toggle];
  }

  apply(box) {
    const table = box.querySelector('table'), foot = box.querySelector('.surplus') ?? box.appendChild(el('p', {class: 'surplus'}));
    const hide = indexes => {
      for (const row of table.rows) [...row.cells].forEach((cell, i) => { cell.hidden = indexes.includes(i); });
    };
    box.classList.remove('stacked', 'all');
    hide([]);
    const findSurplus = () => {
      box.classList.toggle('lifted', this.lifted);
      this.measure(table);
      return isPhone() ? [] : this.surplus(table, box.clientWidth - EDGE_PIXELS);
    };
    let surplus = findSurplus();
    if (surplus.length && !this.lifted && table.querySelector(LIFTABLE)) {
      Object.assign(this, {widths: [], lifted: true});
      surplus = findSurplus();
    }
    if (this.mode === 'fit') hide(surplus);
    box.classList.toggle('all', this.mode === 'all');
    box.classList.toggle('stacked', isPhone() && box.scrollWidth > box.clientWidth);
    foot.hidden = !surplus.length && !(this.lifted && this.mode === 'all');
    patch(foot, this.note(box, surplus.map(i => table.tHead.rows[0].cells[i].firstChild.textContent)));
  }
}

// `box` holds a table, and has its TableFit in `fit`.
function fitTable(box) {
  if (!box.clientWidth) return; // it is not shown
  box.style.minHeight = `${box.offsetHeight}px`; // the page must not scroll while the table is measured
  keepingFocus(() => box.fit.apply(box));
  box.style.minHeight = '';
  box.scrollLeft = box.fit.scrollLeft;
  box.onscroll = () => { box.fit.scrollLeft = box.scrollLeft; };
}

function fitTables() {
  for (const box of document.querySelectorAll('#cards .scroll')) {
    box.fit.forget();
    fitTable(box);
  }
}
