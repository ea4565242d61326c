// SPDX-License-Identifier: Apache-2.0
// Keeps the keyboard's place. A browser drops the focus when its element is replaced, hidden or disabled, as a refresh or an action does.

const CONTROLS = 'a, button, input, select';
const canTakeFocus = node => Boolean(node?.isConnected) && !node.disabled && node.getClientRects().length > 0;
const hasFocus = () => document.activeElement !== document.body && canTakeFocus(document.activeElement);

// What a control is recognized by once it is drawn anew. A link in a table may show another figure by then.
function traitsOf(control) {
  const cell = control.closest('td'), label = control.matches('td a') ? '' : control.hash ?? control.name + control.textContent;
  return {
    role: JSON.stringify([control.tagName, cell?.parentNode.cells[0].textContent, cell?.cellIndex, label]),
    details: control.closest('[data-row]')?.dataset.row ?? control.hash,
  };
}

// Null if nothing has the focus. `part` is the id of the card, or other part of the page, around it.
function focusedPlace() {
  const node = document.activeElement, part = node?.closest('[id]');
  return part && {node, part: part.id, index: [...part.querySelectorAll(CONTROLS)].indexOf(node), ...traitsOf(node)};
}

// Of the controls with the same role, one with the same details, and of those the nearest.
function successorOf(place) {
  const controls = [...byId(place.part)?.querySelectorAll(CONTROLS) ?? []].map((node, index) => ({node, index, ...traitsOf(node)}));
  const distance = ({details, index}) => (details === place.details ? 0 : controls.length) + Math.abs(index - place.index);
  return controls.filter(({node, role}) => role === place.role && canTakeFocus(node)).sort((a, b) => distance(a) - distance(b))[0]?.node;
}

// A control that is gone leaves the focus to its part, and a part that is gone to the start of the page's content.
function returnFocus(place) {
  if (hasFocus()) return;
  const own = place ? [place.node, successorOf(place), byId(place.part)] : [];
  const target = [...own, document.querySelector('#heading:not(:empty)'), ...byId('cards').children].find(canTakeFocus);
  if (target && !target.matches(`${CONTROLS}, summary`)) target.tabIndex = -1;
  target?.focus({preventScroll: true});
}

function keepingFocus(draw) {
  const place = focusedPlace();
  draw();
  if (place) returnFocus(place);
}
