#!/usr/bin/env bash
# web_test.sh [--full]: the page of sp-mgmt in a real Chromium. It prints how long a killed disk and a search take to show; with --full there
# are 10000 volumes, and it fails when that is more than 5 s and 1 s. PICTURES=FOLDER keeps a picture of each view.
# shellcheck disable=SC2034,SC2154 # variables that one_cluster.sh and browser.sh set and read
set -euo pipefail
shopt -s inherit_errexit
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"
# shellcheck source=tests/system/browser.sh
. "$(dirname "$0")/browser.sh"
volumes=230 size=256M full='' started=() looks=2400
case ${1:-} in
  --full) volumes=10000 size=4G full=1 ;; # smaller disks have no room for a copy of that state
  '') ;;
  *) fail "usage: web_test.sh [--full]" ;;
esac
leave() {
  stop_browser
  for pid in ${started[@]+"${started[@]}"}; do { kill -9 "$pid"; wait "$pid"; } 2>/dev/null; done
}
now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }
took() { # what, since, bound
  local ms=$(($(now_ms) - $2))
  echo "$name: $1 after $ms ms"
  [ -z "$full" ] || [ "$ms" -le "$3" ] || fail "that is more than $3 ms"
}
active() { sp-status --json | jq .cluster.activeMgmt || true; }
page_of() { echo "http://127.0.0.$1:$((port + 1))"; }
sign_in() { paste_text "$token"; keys "$enter"; }
first_cells='all("main tbody td:first-child a").map(a => a.textContent)'

# Each finding has its command.
while read -r code; do
  grep -q "^  '$code': " "$root/lib/mgmt/web/findings.js" || fail "findings.js has no command for $code"
done < <(sed -nE 's/^SP_FINDING\(([a-z_]+),.*/\1/p' "$root/lib/api/finding_codes.def" | tr a-z_ A-Z-)

cluster up --size "$size" --stat >/dev/null
start_browser
token=$(cat "$dir/cluster/token") first=$(active)
home=$((first % 3 + 1)) other=$(((first + 1) % 3 + 1))
long=$(printf 'w%.0s' $(seq 199)) nasty=$'<img src=x onerror=alert(1)> "it\'s" $(id)'
sp-volume create web --template demo --size 16M --tag vmid=17 --tag tenant=acme --tag vc-policy=gold >/dev/null
sp-volume create "$long" --template demo --size 4M --tag "note=$long" >/dev/null
for volume in '#odd' -odd; do sp-volume create --template demo --size 4M -- "$volume" >/dev/null; done
printf '[policy:gold]\nevery = 1d\ndaily = 7\n[template:*]\npolicy = no\n' | sp-vcctl config set - >/dev/null
wait_for 'sp-vcctl run >/dev/null'
printf '[site:rome]\nid = 2gq.b\n' | sp-replicate site set rome - >/dev/null
printf '[plan:shop]\nsites = berlin rome\ngroup.all = vmid=17\n' | sp-dr set shop - >/dev/null
for ((n = 1; n <= volumes; ++n)); do
  [ "$n" -eq 1 ] || echo next
  printf 'url = "%s/ctrl/1.0/VolumeCreate"\nheader = "Authorization: Storpool v1:%s"\noutput = "/dev/null"\nfail\n' "$(page_of "$first")" "$token"
  printf 'data = {"name":"vm%d","template":"demo","size":%d,"tags":{"tenant":"t%d"}}\n' "$n" $((n == 77 ? 1 << 30 : 1 << 22)) $((n % 10))
done >"$dir/calls"
curl --no-progress-meter --parallel --parallel-max 8 --retry 20 --config "$dir/calls" || true
wait_for "[ \$(sp-status --json | jq .volumes.all) -eq $((volumes + 4)) ]"

# --- the files need no token, and all else does -------------------------------------------------------
curl -sfI "$(page_of "$home")/" | grep "^Content-Security-Policy: default-src 'self';" >/dev/null || fail "the page has no policy"
[ "$(curl -s -o /dev/null -w '%{http_code}' "$(page_of "$home")/ctrl/1.0/SpLayout")" = 401 ] || fail "SpLayout needs no token"
screen 1280 800 light
visit "$(page_of "$home")/"
shows 'document.activeElement.id === "token"'
token=not-the-token sign_in
shows 'text("#complaint").includes("does not accept this token: it is mistyped") && !one("#health") && !sessionStorage.token'
picture token
console_is_quiet 'status of 401'
sign_in
shows 'one("#health.ok") && all(".disk.ok").length === 6 && text("#space td:first-child") === "demo" && document.cookie === ""'
shows 'one("#load canvas") && text("#load").includes("Monitoring is not set up") && !/refused|missing/.test(text("#load"))'

# The series begin here, to have samples when it comes to curves.
export SP_WATCH_DIR=$dir/series SP_NODE_EXPORTER_PORT=$((port + 27))
"$root/cmd/sp-watch.sh" run targets
for part in second minute; do
  "$root/cmd/sp-watch.sh" run "$part" >"$dir/$part.log" 2>&1 &
  started+=($!)
done
sp-attach web --socket "$dir/web.sock" >"$dir/attach.log" 2>&1 &
started+=($!)
wait_for "qemu-img info 'nbd+unix:///web?socket=$dir/web.sock' >/dev/null 2>&1"
fio --name=load --ioengine=nbd --uri="nbd+unix:///?socket=$dir/web.sock" --thread --rw=randrw --rate_iops=15,5 --time_based --runtime=1000 >"$dir/fio.log" 2>&1 &
started+=($!)

# --- volumes, by keyboard alone -----------------------------------------------------------------------
tab_to 'nav a[href="#/volumes"]'
keys "$enter"
shows "$first_cells.length === 100 && $first_cells.slice(2, 13).join() === 'vm1,vm2,vm3,vm4,vm5,vm6,vm7,vm8,vm9,vm10,vm11'"
keys /
since=$(now_ms)
paste_text vm229
shows "${first_cells}[0] === 'vm229' && $first_cells.every(name => name.startsWith('vm229'))"
took "a search among $((volumes + 4)) volumes shows" "$since" 1000
keys ' nowhere'
shows 'text("#volumes").includes("No volume has all") && document.activeElement.value === "vm229 nowhere"'
go volumes
tab_to '#sort-size'
keys "$enter$enter"
shows "$first_cells.slice(0, 2).join() === 'vm77,web' && document.activeElement.id === 'sort-size'"
# A row that moves keeps the focus.
tab_to 'a[href="#/volume/web"]'
sp-volume resize web 2G >/dev/null
shows "${first_cells}[0] === 'web' && document.activeElement.textContent === 'web'"
keys "$enter"
shows 'text("h1") === "web" && text("#users").includes("ready") && all("#places .disk").length === 6'
tab_to '#snapshot-name'
keys monday
# On a slow machine the cluster may give a snapshot up. Then a person tries again.
for _ in $(seq 20); do
  keys "$enter"
  shows 'one("#done:is(.ok, .critical)")'
  [ "$(value 'Boolean(one("#done.ok"))')" = false ] || break
done
shows 'one("#done.ok") && text("#snapshots td:first-child").startsWith("web@monday|")'
sp-snap show web@monday >/dev/null
go volumes
click '#next'
shows "${first_cells}[0] === 'vm99' && text('.pager').startsWith('101 to 200 of')"

# --- what people have typed stays text, in the page and in commands -------------------------------------
for volume in '#odd' -odd "$long"; do
  go "volume/${volume/\#/%23}"
  shows 'text("h1") === given[0] && one("#volume code")' "$volume"
  bash -c "$(value 'text("#volume code")')" | grep -F -- "$volume" >/dev/null || fail "the command does not show $volume"
done
go 'care?match=web'
shows 'text("#entities td").startsWith("vmid=17|ok|gold|1|1|") && text("#sites td").startsWith("rome|") && text("#plans td").startsWith("shop|running|berlin")'
click '#entities td a'
click '#reason'
paste_text "$nasty"
shows 'text("#points code").includes("onerror")'
copied=$(value 'one("#points code").textContent')
click '#points .command button'
shows 'text("#said") === "Copied" && String(getSelection()) === given[0]' "$copied"
click 'button.hold'
shows 'text(".reason") === given[0] && !one("main img")' "$nasty"
hold() { sp-vcctl status --json vmid=17 | jq -r '.[0].history[0].hold'; }
[ "$(hold)" = "$nasty" ] || fail "the point is held as: $(hold)"
bash -c "$(value 'all("#points code")[1].textContent')" >/dev/null
[ -z "$(hold)" ] || fail "the command has not released the point"
bash -c "$copied" >/dev/null
[ "$(hold)" = "$nasty" ] || fail "the command holds the point as: $(hold)"
sp-node maintenance "$other" --for 10m --force --description "$nasty" >/dev/null
go ''
shows 'text(".node").includes(given[0]) && !one("main img")' "$nasty"
sp-node maintenance "$other" --end >/dev/null
console_is_quiet

# --- curves -------------------------------------------------------------------------------------------
drawn='(what => { const c = one(`[data-curve="${what}"] canvas`), copy = new OffscreenCanvas(c.width, c.height).getContext("2d");
  copy.drawImage(c, 0, 0);
  const d = copy.getImageData(0, 0, c.width, c.height).data;
  return d.some((blue, i) => i % 4 === 2 && Math.abs(blue - d[i - 2]) > 100) && /[1-9]/.test(text(`[data-curve="${what}"] .legend b`)) })'
shows "!one('.live') && ['iops', 'bytes', 'latency', 'space'].every(kind => $drawn('cluster.' + kind))"
go disk/101
shows "['iops', 'bytes', 'latency', 'space'].every(kind => $drawn('disk.' + kind))"
go volume/web
shows "['iops', 'bytes', 'latency'].every(kind => $drawn('volume.' + kind))"
tab_to .plot
keys "$left"
shows 'text("figcaption").includes(" UTC")'
# A past is made up for vm5: each 5 s it has ended a write, and since 10 minutes that has taken 4 s. So it goes on for a while.
slow_since=$(($(date +%s) / 5 * 5 - 600))
for series in 22 23; do
  awk -v id="$(sp-volume show vm5 --json | jq -r ".[0].globalId")" -v since="$slow_since" 'BEGIN {
    for (t = since - 1200; t < since + 1500; t += 5) {
      sum += t > since ? 4 : 0.001
      for (i = split("read_ops 0 read_seconds 0 write_ops " ++n " write_seconds " sum, w); i > 0; i -= 2)
        printf "sp_volume_%s_total{cluster=\"demo\",id=\"%s\"} %s %s000\n", w[i - 1], id, w[i], sprintf("%d", t)
    } }' | curl -sSf --retry 100 --retry-delay 1 --retry-connrefused --data-binary @- "http://127.0.0.1:$((port + series))/api/v1/import/prometheus"
  curl -sSf "http://127.0.0.1:$((port + series))/internal/force_flush"
done
go slow
click '#range-3600'
shows 'text("#slow tbody tr").includes("vm5slowsince " + given[0]) && all("#load canvas").length > 0' "$(date -u -d "@$((slow_since + 5))" '+%F %T')"
picture slow
for seconds in 604800 63072000; do
  click "#range-$seconds"
  shows "one('#range-${seconds}[aria-pressed=true]') && one('figure[aria-busy=false] canvas') && text('.legend').includes('vm5')"
done
click '#range-300'

# --- a disk dies with its server ----------------------------------------------------------------------
go ''
shows 'one("#health.ok") && all(".disk.ok").length === 6'
since=$(now_ms)
cluster kill "$other" --only serve
shows "one('#health:is(.warning, .critical)') && text('.findings p').includes('${other}01') && text('[data-disk=\"${other}01\"] .badge') === 'down'"
took "a killed disk shows" "$since" 5000
shows 'all(".findings li").every(finding => finding.querySelector("code")) && /^(Warning|Critical)/.test(document.title)'
click ".findings a[href='#/node/$other']"
shows "text('#node .findings').includes('SERVICE-DOWN') && text('#services .badge.critical') === 'down' && all('#disks tbody tr').length === 2"
picture node
click '#disks tbody a'
shows "text('#disk').includes('disks/${other}01') && text('#repair').includes('Healinghas nowhere to rebuild') &&
  text('#effect').includes('survives 1 more failure') && text('#repair code').startsWith('systemctl start sp-serve@1|') && !text('#repair').includes('replace')"
picture failed-disk
go "node/$home"
shows "one('#services .badge.ok') && !text('#node').includes('SERVICE-DOWN') && !one('#repair')"

# --- every view fits, dark and light --------------------------------------------------------------------
for look in '400 800 dark' '1280 800 light'; do
  # shellcheck disable=SC2086
  screen $look
  for view in '' 'volumes?match=w' "volume/$long" volume/web disk/101 "disk/${other}01" "node/$other" slow hosts 'care?match=w' 'entity/vmid%3D17'; do
    go "$view"
    shows "!text('main').includes('Asking') && one('main .card') && document.documentElement.dataset.theme === '${look##* }' &&
      document.documentElement.scrollWidth <= document.documentElement.clientWidth &&
      all('main :is(a, button, input, td, .badge, code)').every(e => e.getBoundingClientRect().right <= innerWidth)"
    view=${view//[^a-z]/}
    picture "${look%% *}-${view:0:10}"
  done
done
console_is_quiet
{ kill -9 "${started[-1]}"; wait "${started[-1]}" || true; } 2>/dev/null
unset 'started[-1]'
cluster start "$other"
go ''
shows 'one("#health.ok") && all(".disk.ok").length === 6'

# --- the management service moves ---------------------------------------------------------------------
# First away from another node than that of the page, which goes on. Then the page's own ends, and it leads to one that lives.
first=$(active)
if [ "$first" = "$home" ]; then
  home=$((first % 3 + 1))
  visit "$(page_of "$home")/"
  click '#token'
  sign_in
fi
shows "text('[data-node=\"$first\"]').includes('manages')"
cluster kill "$first" --only mgmt
sp-volume create after-the-move --template demo --size 4M >/dev/null
shows "text('.node').includes('manages') && !text('[data-node=\"$first\"]').includes('manages')"
go 'volumes?match=after'
shows "$first_cells.join() === 'after-the-move' && one('#volumes .badge.ok')"
cluster kill "$home"
shows "one('#silence') && text('#state') === 'Unknown' && one('#volumes .stale') && !one('.badge.ok')"
picture silence
click '#silence a'
shows "location.hostname === '127.0.0.$((6 - first - home))' && document.activeElement.id === 'token'"
sign_in
shows "$first_cells.join() === 'after-the-move' && /Warning|Critical/.test(text('#state'))"

# --- without a quorum nothing is green ------------------------------------------------------------------
go ''
shows "one('#space .known') && all('.disk').length === 6"
cluster kill "$first"
shows "one('#health.critical') && text('.findings').includes('NO-QUORUM') && all('.disk.unknown').length === 6 && one('#space .stale') && !one('.ok')"
picture no-quorum
console_is_quiet 'Failed to load resource'
echo "$name: passed"
