// Elements from values. Texts become text nodes and nothing else: no HTML is ever parsed.
// A view makes all its elements anew each time, and `update` carries the differences over to those
// that are shown. So focus, selection and what is being typed outlive a refresh.

const extras = new WeakMap();

// h('a.quiet', {href}, 'text', [more], null). Beside attributes and `on...` handlers:
//   key    tells an element from its siblings when these come and go
//   fill   a percentage for the style sheet, as --fill
//   mount  is called with the element after each update, and owns its children
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = document.createElement(tag || 'div');
  const given = children[0]?.constructor === Object ? children.shift() : {};
  const { key, fill, mount, class: more, ...attributes } = given;
  const handlers = {};
  if (classes.length || more) element.className = [...classes, more || ''].join(' ').trim();
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) handlers[name] = value;
    else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
  }
  extras.set(element, { key: key ?? given.id, fill, mount, handlers });
  element.append(...children.flat(Infinity).filter(child => child || child === 0));
  return element;
}

const kindOf = node => `${node.nodeName} ${extras.get(node)?.key ?? node.classList?.[0] ?? ''}`;

function carryOver(shown, wanted) {
  if (shown.nodeType === Node.TEXT_NODE) {
    if (shown.data !== wanted.data) shown.data = wanted.data;
    return;
  }
  for (const { name } of [...shown.attributes])
    if (!wanted.hasAttribute(name) && name !== 'style') shown.removeAttribute(name);
  for (const { name, value } of wanted.attributes)
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  if (wanted.hasAttribute('value') && shown.value !== wanted.value) shown.value = wanted.value;
  for (const name in extras.get(shown)?.handlers) shown[name] = null;
  extras.set(shown, extras.get(wanted));
  if (!extras.get(shown).mount) carryChildren(shown, [...wanted.childNodes]);
}

function carryChildren(parent, wanted) {
  const spare = new Map();
  for (const node of parent.childNodes) {
    const kind = kindOf(node);
    spare.has(kind) ? spare.get(kind).push(node) : spare.set(kind, [node]);
  }
  const nodes = wanted.map(node => {
    const shown = spare.get(kindOf(node))?.shift();
    if (shown) carryOver(shown, node);
    return shown ?? node;
  });
  for (const node of [...spare.values()].flat()) node.remove();
  let next = parent.firstChild;
  for (const node of nodes) {
    if (node === next) next = next.nextSibling;
    else parent.insertBefore(node, next);
  }
}

function bringToLife(parent) {
  for (const element of parent.children) {
    const { fill, mount, handlers } = extras.get(element);
    Object.assign(element, handlers);
    if (fill != null) element.style.setProperty('--fill', `${Math.min(fill, 100)}%`);
    mount ? mount(element) : bringToLife(element);
  }
}

export function update(root, children) {
  const focused = document.activeElement;
  carryChildren(root, children.filter(Boolean));
  bringToLife(root);
  if (focused === document.activeElement || focused === document.body) return;
  // It was moved among its siblings, or is gone.
  (focused.isConnected ? focused : root.querySelector('main'))?.focus({ preventScroll: true });
}
