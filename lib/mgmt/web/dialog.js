// The dialog in which every change is filled in, confirmed and sent. One is open at a time.
//
// A change is an object with these members:
//   title, verb  the heading, and the text of the button that sends the change
//   values       what the fields hold at first, by name
//   form(values) the fields and the explanation; called at each drawing, so it may use `feed`
//   plan(values) what these values ask for; it throws a Mistake if they ask for nothing valid
//   check()      optional; rejects if the subject is not what it was when the dialog was opened
//
// A plan has these members:
//   call, json   the request
//   command      the same as a command line
//   done(answer) the sentence that reports the success
//   next(answer) optional: the address of the view that follows
//   follow()     optional: returns the change that is opened next, if any
//   remark       optional: what the person may not expect
//   warning      optional: what the change destroys or puts at risk
//   typed        optional: a name that the person must type to confirm the change
import { may } from './access.js';
import { askAllAgain, post, redraw } from './api.js';
import { h, update } from './dom.js';
import { Mistake } from './input.js';
import { commands, place } from './parts.js';

const element = /** @type {HTMLDialogElement} */ (document.getElementById('dialog'));
let shown = null;  // {change, values, busy, complaint}
let outcome = null;  // {tone, text, path}

function open(change) {
  closeDialog();
  shown = { change, values: { confirmation: '', ...change.values } };
  outcome = null;
  redraw();
  element.showModal();
  // A second Enter must not confirm a warning.
  /** @type {HTMLInputElement} */
  const first = element.querySelector(planOf(shown).plan?.warning ? '#field-confirmation, #cancel' : 'input, select, #cancel');
  first.focus();
  if (first.type === 'text') first.select();
}

export function closeDialog() {
  shown = null;
  element.close();
  update(element, []);
}

// A button that opens the change which `make` returns, or nothing if the token may not post `call`.
export const offer = (call, name, text, make, label) => may(`POST ${call}`) && h('button', {
  'key': name, 'type': 'button', 'data-offer': name, 'aria-haspopup': 'dialog', 'aria-label': label,
  'onclick': () => open(make()),
}, text);

export const offers = (...buttons) => buttons.some(Boolean) && h('.offers', buttons);

export function forgetComplaint() {
  shown.complaint = '';
  redraw();
}

function setValue(name, value) {
  shown.values[name] = value;
  forgetComplaint();
}

const labelled = (name, label, control, hint) => h('.field', { key: name },
  h('label', { for: `field-${name}` }, label), control, hint && h('p.dim', { id: `hint-${name}` }, hint));

const inputField = type => (name, label, hint) => labelled(name, label, h('input', {
  'id': `field-${name}`, type, 'value': shown.values[name], 'autocomplete': type === 'text' ? 'off' : 'new-password',
  'autocapitalize': 'off', 'spellcheck': 'false', 'aria-describedby': hint ? `hint-${name}` : null,
  'oninput': event => setValue(name, event.target.value),
}), hint);
export const textField = inputField('text'), secretField = inputField('password');

// `choices` are pairs of value and text. The first is chosen unless the value is one of the others.
export function choiceField(name, label, choices) {
  const { values } = shown;
  if (!choices.some(([value]) => value === values[name])) values[name] = choices[0]?.[0];
  const options = choices.map(([value, text]) =>
    h('option', { key: value, value, selected: value === values[name] }, text));
  const onchange = event => setValue(name, event.target.value);
  return labelled(name, label, h('select', { id: `field-${name}`, onchange }, options));
}

const checkbox = (id, text, checked, set) => h('label.check', { key: id },
  h('input', { id, type: 'checkbox', checked, onchange: event => set(event.target.checked) }), text);

export const flagField = (name, text) =>
  checkbox(`field-${name}`, text, shown.values[name], checked => setValue(name, checked));

// Any number of `choices`. What is not offered does not stay chosen.
export function listField(name, label, choices) {
  const chosen = shown.values[name].filter(choice => choices.includes(choice));
  shown.values[name] = chosen;
  const box = choice => checkbox(`${name}-${choice}`, choice, chosen.includes(choice),
    checked => setValue(name, checked ? [...chosen, choice] : chosen.filter(other => other !== choice)));
  return h('fieldset', { key: name }, h('legend', label), h('.checks', choices.map(box)));
}

function planOf({ change, values }) {
  try {
    return { plan: change.plan(values) };
  } catch (error) {
    if (error instanceof Mistake) return { mistake: error };
    throw error;
  }
}

const isConfirmed = (plan, values) => !plan.typed || values.confirmation.trim() === plan.typed;

function complain({ field, message }) {
  shown.complaint = message;
  redraw();
  document.getElementById(`field-${field}`)?.focus();
}

function report(tone, text) {
  outcome = { tone, text, path: place().path };
}

// The dialog may be closed before the answer comes. The outcome then appears in the view.
async function send(dialog, plan) {
  try {
    await dialog.change.check?.();
    if (shown !== dialog) throw new Error('the dialog was closed, and nothing was done');
    const answer = await post(plan.call, plan.json);
    if (shown === dialog) {
      closeDialog();
      if (plan.next) location.hash = plan.next(answer);
      const following = plan.follow?.();
      if (following) open(following);
    }
    const notes = [answer.note, ...answer.troubles ?? []].filter(Boolean).map(note => `Note: ${note}.`);
    report(notes.length > 0 ? 'warning' : 'ok', [plan.done(answer), ...notes].join(' '));
  } catch (error) {
    dialog.complaint = error.message;
    if (shown !== dialog) report('critical', `${dialog.change.title}: ${error.message}`);
  }
  dialog.busy = false;
  askAllAgain();
}

function submit(event) {
  event.preventDefault();
  if (shown.busy) return;
  const { plan, mistake } = planOf(shown);
  if (mistake) {
    complain(mistake);
  } else if (!isConfirmed(plan, shown.values)) {
    complain(new Mistake('confirmation', 'To confirm, type the name exactly as it is shown.'));
  } else {
    Object.assign(shown, { busy: true, complaint: '' });
    send(shown, plan);
    redraw();
  }
}

export function drawDialog() {
  if (!shown) return;
  const { change, values, busy, complaint } = shown;
  const fields = change.form(values);
  const { plan } = planOf(shown);
  update(element, [h('form', { onsubmit: submit },
    h('h2', { id: 'dialog-title' }, change.title),
    h('.fields', fields,
      plan?.remark && h('p.outcome.warning', { id: 'remark', role: 'status' }, plan.remark),
      plan?.warning && h('p.outcome.warning', { id: 'warning', role: 'alert' }, plan.warning),
      plan?.typed && textField('confirmation', ['To confirm, type ', h('b', plan.typed)]),
      h('p.outcome.critical', { id: 'refusal', role: 'alert' }, complaint)),
    h('footer',
      h('button', { id: 'cancel', type: 'button', onclick: closeDialog }, busy ? 'Close' : 'Cancel'),
      h('button.primary', { 'id': 'send', 'class': plan?.warning && 'danger', 'aria-disabled': String(Boolean(busy)) },
        busy ? 'Under way…' : change.verb)),
    plan && commands(plan.command))]);
}

// A change that needs no dialog, with the one field that it has. One is under way at a time.
export class Action {
  constructor(subject) {
    this.subject = subject;
    this.text = '';
  }
  async run(work) {
    if (this.busy) return;
    this.busy = true;
    report('note', 'Under way…');
    redraw();
    await work().then(text => report('ok', text), error => report('critical', error.message));
    this.busy = false;
    redraw();
  }
  field(id, label) {
    return h('input', {
      id, placeholder: label, 'aria-label': label, value: this.text, autocomplete: 'off',
      oninput: event => { this.text = event.target.value; redraw(); },
    });
  }
}

export function forgetOutcome() {
  outcome = null;
}

// How the last change has ended. It stays until another view is opened, or another change begins.
export function lastOutcome() {
  if (outcome?.path !== place().path) forgetOutcome();
  return h('p.outcome', { id: 'done', role: 'status', class: outcome?.tone }, outcome?.text);
}

// Escape closes the dialog. The event comes later, when the next dialog may be open already.
element.onclose = () => {
  if (!element.open) closeDialog();
};
