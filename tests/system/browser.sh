# shellcheck shell=bash
# browser.sh, to be sourced after one_cluster.sh: a headless Chromium, driven by WebDriver, which is JSON over HTTP.
# shellcheck disable=SC2154 # dir and port are of one_cluster.sh
export no_proxy='*'
driver=http://127.0.0.1:$((port + 40)) session='' driver_pid=''
# shellcheck disable=SC2034 # keys, as WebDriver has them
tab=$'\xee\x80\x84' enter=$'\xee\x80\x87' escape=$'\xee\x80\x8c' left=$'\xee\x80\x92'

# A text as JSON. jq takes longer to start than the browser takes to answer.
json() {
  local text=${1//\\/\\\\}
  text=${text//\"/\\\"}
  printf '"%s"' "${text//$'\n'/\\n}"
}
drive() { # path, JSON: prints the value of the answer
  local answer
  answer=$(curl -sS --fail-with-body --max-time 150 -H 'Content-Type: application/json' --data-binary "$2" "$driver/session$session$1") ||
    fail "$1 ${2:0:300}: $(jq -r .value.message <<<"$answer" | head -c 3000)"
  answer=${answer#'{"value":'}
  echo "${answer%\}}"
}

start_browser() {
  local program options=(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update
    --disable-sync --disable-extensions '--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup' --disable-dev-shm-usage --no-proxy-server '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*' "--user-data-dir=$dir/browser")
  for program in chromium chromedriver; do
    command -v "$program" >/dev/null || fail "$program is missing: apt-get install chromium chromium-driver"
  done
  [ "$(id -u)" -ne 0 ] || options+=(--no-sandbox)
  HOME=$dir TMPDIR=$dir setsid chromedriver --port="${driver##*:}" >"$dir/driver.log" 2>&1 &
  driver_pid=$!
  wait_for "curl -sf $driver/status >/dev/null"
  # Linux shares the CPU by sessions, so all processes of the browser together get as much as one service of the cluster. On a busy machine that is
  # less than the page needs for its refreshes alone, and a test takes twenty times as long. Only root may give them the share of ten processes.
  { echo -10 >"/proc/$driver_pid/autogroup"; } 2>/dev/null || true
  session=/$(drive '' "$(printf '%s\n' "${options[@]}" | jq -Rn --arg binary "$(command -v chromium)" '{capabilities: {alwaysMatch: {
    timeouts: {script: 140000}, "goog:loggingPrefs": {browser: "ALL"}, "goog:chromeOptions": {binary: $binary, args: [inputs]}}}}')" | jq -r .sessionId)
}
stop_browser() {
  [ -z "$session" ] || curl -s --max-time 20 -X DELETE "$driver/session$session" >/dev/null
  [ -z "$driver_pid" ] || { kill -9 -- "-$driver_pid"; wait "$driver_pid"; } 2>/dev/null
}

devtools() { drive /goog/cdp/execute "{\"cmd\":\"$1\",\"params\":$2}"; }
visit() { drive /url "{\"url\":$(json "$1")}" >/dev/null; }
go() { script sync 'location.hash = given[0]' "#/$1" >/dev/null; }
screen() { # width, height, light or dark
  devtools Emulation.setDeviceMetricsOverride "{\"width\":$1,\"height\":$2,\"deviceScaleFactor\":1,\"mobile\":false}" >/dev/null
  devtools Emulation.setEmulatedMedia "{\"features\":[{\"name\":\"prefers-color-scheme\",\"value\":\"$3\"}]}" >/dev/null
}

# Expressions of JavaScript have one(selector), all(selector), text(selector), and further arguments as `given`.
helpers='const given = [...arguments], one = s => document.querySelector(s), all = s => [...document.querySelectorAll(s)],
  text = s => all(s).map(e => e.textContent).join("|");'
script() { # sync or async, script, argument...
  local argument list=''
  for argument in "${@:3}"; do list+=${list:+,}$(json "$argument"); done
  drive "/execute/$1" "{\"script\":$(json "$helpers $2"),\"args\":[$list]}"
}
value() { script sync "return $1" "${@:2}" | jq -r .; }
# Waits until an expression is true, for two minutes or $SHOWN_WITHIN_MS.
shows() {
  local seen
  seen=$(script async "const done = given.pop(), end = Date.now() + ${SHOWN_WITHIN_MS:-120000};
    (function look() { let so; try { so = $1 } catch {}
      so ? done(true) : Date.now() > end ? done(document.body.innerText) : setTimeout(look, 20) })()" "${@:2}")
  [ "$seen" = true ] || fail "never shown: $*; the page has: ${seen:0:3000}"
}
click() { # selector
  local found
  shows 'one(given[0])' "$1"
  found=$(script sync 'one(given[0]).scrollIntoView({block: "nearest"}); return one(given[0])' "$1" | cut -d\" -f4)
  drive "/element/$found/click" '{}' >/dev/null
}
double_click() { # selector; the first click has its effect before the second
  local place count type
  shows 'one(given[0])' "$1"
  place=$(value '(e => (e.scrollIntoView({block: "center"}), e = e.getBoundingClientRect(), `"x":${e.x + 5},"y":${e.y + 5}`))(one(given[0]))' "$1")
  for count in 1 2; do
    for type in mousePressed mouseReleased; do
      devtools Input.dispatchMouseEvent "{\"type\":\"$type\",\"button\":\"left\",\"clickCount\":$count,$place}" >/dev/null
    done
    shows '!text("main").includes("Under way")'
  done
}
# To wherever the focus is.
keys() {
  local LC_ALL=C.UTF-8 i key list=''
  for ((i = 0; i < ${#1}; ++i)); do
    key=$(json "${1:i:1}")
    list+="${list:+,}{\"type\":\"keyDown\",\"value\":$key},{\"type\":\"keyUp\",\"value\":$key}"
  done
  drive /actions "{\"actions\":[{\"type\":\"key\",\"id\":\"keyboard\",\"actions\":[$list]}]}" >/dev/null
}
paste_text() { devtools Input.insertText "{\"text\":$(json "$1")}" >/dev/null; }
tab_to() { # selector
  for _ in $(seq 40); do
    [ "$(script sync 'return document.activeElement.matches(given[0])' "$1")" = false ] || return 0
    keys "$tab"
  done
  fail "Tab does not reach $1"
}
# Of what has come since the last call, nothing but what the pattern allows, and the 503 of a cluster that is slow just then.
console_is_quiet() {
  local said
  said=$(drive /se/log '{"type":"browser"}' | jq -r --arg allowed "${1:-^$}" '.[].message | select(test($allowed) or test("status of 503") | not)')
  [ -z "$said" ] || fail "the console says: $said"
}
# The whole page, into the folder $PICTURES if there is one.
picture() {
  [ -n "${PICTURES:-}" ] || return 0
  devtools Page.captureScreenshot "$(value '{captureBeyondViewport: true,
    clip: {x: 0, y: 0, scale: 1, width: innerWidth, height: Math.min(document.documentElement.scrollHeight, 2200)}}')" |
    jq -r .data | base64 -d >"$PICTURES/$1.png"
}
