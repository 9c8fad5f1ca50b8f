// The control API (sp-api(7)). A view names what it needs each time it is made, by `feed`; that is
// asked again and again until no view names it.

// A browser has six connections to a host: the health never waits behind the rest.
const lanes = { health: 2, lists: 2, curves: 1 };
// The rules of the commands that the page shows. A browser cannot turn to the active service itself.
const rules = { 'Sp-Rules': 'careful', 'Sp-Forward': 'yes' };
// The member of the system that the page shows, if that is not the cluster which serves it.
export const member = new URLSearchParams(location.search).get('in')?.match(/^(?!\.+$)[\w.-]+$/)?.[0];
const feeds = new Map();
let named = new Set();
let changed = () => {};

export const session = {
  token: sessionStorage.getItem('token'),
  complaint: '',  // why the last token did not open the page
  set(token) {
    this.token = token;
    token ? sessionStorage.setItem('token', token) : sessionStorage.removeItem('token');
    forget(() => true);
  },
};

// With MultiCluster/, a new name is refused if any member of the system has it.
function prefixOf(call, json) {
  if (member) return `RemoteCommand/${member}/`;
  const givesName = json?.rename || ['VolumeCreate', 'VolumeSnapshot', 'SpVolumeUndelete'].includes(call.split('/')[0]);
  return givesName ? 'MultiCluster/' : '';
}

export const redraw = () => changed();

// Rejects with an Error whose `name` is the API's, or 'noAnswer'.
export async function ask(call, json, { post, patience = 40, token = session.token, stop } = {}) {
  const text = JSON.stringify(json);
  const control = stop ?? new AbortController();
  const timer = setTimeout(() => control.abort(), patience * 1000);
  let answer;
  try {
    const query = json && !post ? `?json=${encodeURIComponent(text)}` : '';
    const response = await fetch(`ctrl/1.0/${prefixOf(call, json)}${call}${query}`, {
      method: post ? 'POST' : 'GET', body: post ? text : undefined, cache: 'no-store',
      headers: { ...rules, Authorization: `Storpool v1:${token}` }, signal: control.signal,
    });
    answer = await response.json();
  } catch {
    const doubt = post ? '; the change may have been made' : '';
    answer = { error: { name: 'noAnswer', descr: `${location.host} does not answer${doubt}` } };
  } finally {
    clearTimeout(timer);
  }
  if ('data' in answer) return answer.data;
  // The API tells programs how to send a token, which the page has done.
  const why = answer.error?.descr?.replace(/^the request carries no valid token.*/, 'it is mistyped, or of another cluster');
  throw Object.assign(new Error(why ?? 'the answer is not of the API'), { name: answer.error?.name });
}

// A change. As the commands do, it is repeated while the cluster says that it has done nothing yet.
export async function post(call, json) {
  const { token } = session, until = performance.now() + 5000;
  for (;;) {
    try {
      return await ask(call, json, { post: true, token });
    } catch (error) {
      if (error.name !== 'tryAgain' || performance.now() > until) throw error;
      await new Promise(resolve => setTimeout(resolve, 500));
    }
  }
}

async function refresh(one) {
  const stop = one.stop = new AbortController();
  const { call, json, question, lane } = one;
  const result = await ask(call, json, { stop, patience: lane === 'health' ? 10 : 25 })
    .then(data => ({ data, error: null, at: Date.now(), answered: question }), error => ({ error }));
  if (one.stop !== stop) return;
  const pause = result.error ? Math.min(one.every, 2) : one.every;
  Object.assign(one, result, { stop: null, due: performance.now() + pause * 1000 });
  if (result.error?.name === 'notAuthorized') {
    session.set(null);
    session.complaint = `The cluster has stopped accepting the token: ${result.error.message}.`;
  }
  changed();
}

function drop(one) {
  one.stop?.abort();
  one.stop = null;
}

function forget(chosen) {
  for (const [slot, one] of feeds) {
    if (!chosen(slot)) continue;
    drop(one);
    feeds.delete(slot);
  }
}

function askWhatIsDue() {
  const all = [...feeds.values()].sort((a, b) => a.due - b.due);
  for (const one of all) {
    const busy = all.filter(other => other.stop && other.lane === one.lane).length;
    const wanted = !document.hidden || one.lane === 'health';
    if (!one.stop && wanted && one.due <= performance.now() && busy < lanes[one.lane]) refresh(one);
  }
}

// What is known: `data` (also of an earlier question in this slot, while `pending`), `error`, `age`
// in seconds, and `stale` when it must not be taken for the present.
export function feed(slot, call, json, every, lane = 'lists') {
  if (!feeds.has(slot)) feeds.set(slot, {});
  const one = feeds.get(slot), question = call + JSON.stringify(json);
  named.add(slot);
  if (one.question !== question) {
    drop(one);
    Object.assign(one, { call, json, question, lane, error: null, due: 0 });
  }
  one.every = every;
  const age = (Date.now() - one.at) / 1000;
  // A list that is seldom asked for is in doubt as soon as the health is.
  const status = lane === 'lists' ? feeds.get('status') : undefined;
  const error = one.error ?? status?.error ??
    (status?.data?.cluster.quorum === false ? new Error('there is no quorum') : null);
  return {
    data: one.data, error, age, pending: one.answered !== question,
    stale: Boolean(error) || age > Math.max(10, 3 * every),
  };
}

// The data of a feed, for a view whose next question depends on it.
export const lastAnswer = slot => feeds.get(slot)?.data;

// After a change.
export function askAgain(slot) {
  const one = feeds.get(slot);
  if (one) drop(Object.assign(one, { due: 0 }));
  changed();
}

export function askAllAgain() {
  for (const one of feeds.values())
    if (one.lane !== 'curves') drop(Object.assign(one, { due: 0 }));
  changed();
}

// Calls `draw` whenever there is news, and each second, since ages grow.
export function keepDrawing(draw) {
  changed = () => {
    named = new Set();
    draw();
    forget(slot => !named.has(slot));
    askWhatIsDue();
  };
  setInterval(askWhatIsDue, 200);
  setInterval(changed, 1000);
  changed();
}
