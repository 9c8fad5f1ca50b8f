#!/usr/bin/env bash
# iscsi_suite_test.sh: libiscsi's iscsi-test-cu against sp-iscsi of a cluster, by two sessions. Each suite has a process of its own, as one leaves its mark on the
# next. Every test has to pass but those in $expected. The suite calls a test that it skips passed, with a line [SKIPPED].
# PHYSICAL_BLOCK=512: all of it against exports with such blocks; else only GetLBAStatus is run against one.
# shellcheck disable=SC1091,SC2034,SC2154 # what one_cluster.sh sets and reads
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
for program in iscsi-test-cu qemu-img; do
  command -v "$program" >/dev/null || fail "$program is missing: run packaging/deps.sh"
done
lanes=()
leave() { [ "${#lanes[@]}" -eq 0 ] || { kill "${lanes[@]}" 2>/dev/null; wait "${lanes[@]}"; }; }

# Skipped: what a volume is not, or has not. With "*", all tests of a suite.
expected='PreventAllow.* skipped
ReadDefectData10.Simple skipped
ReadDefectData12.Simple skipped
ReadOnly.ReadOnlySBC skipped
Sanitize.* skipped
StartStopUnit.Simple skipped
WriteAtomic16.* skipped'
# With physical blocks of 4096 bytes, GetLBAStatus.UnmapSingle asks for the status of block 9 and wants an answer that begins at block 16. SBC ("LBA status
# descriptor relationships") wants block 9, and QEMU takes any other for an I/O error: qemu-img asks below. All that this test checks before has to hold.
# With 512 it passes, and five others skip themselves.
physical=${PHYSICAL_BLOCK:-4096}
if [ "$physical" = 4096 ]; then
  passed_least=200 skipped_most=29 expected+='
GetLBAStatus.UnmapSingle failed at test_get_lba_status_unmap_single.c:135'
else
  passed_least=196 skipped_most=34 expected+='
CompareAndWrite.InvalidDataOutSize skipped
WriteSame1[06].InvalidDataOutSize skipped
WriteSame1[06].UnmapUnaligned skipped'
fi

iscsi-test-cu --list | sed -nE 's/^ALL\.([^.]+\.[^.]+)$/\1/p' >"$dir/tests"
# libiscsi 1.20 has more tests. sp-iscsi(8) explains those that do not pass. iSCSISendTargets.Invalid never ends, so that suite is left out.
if grep -q '^iSCSISendTargets\.' "$dir/tests"; then
  sed -i '/^iSCSISendTargets\./d' "$dir/tests"
  skipped_most=$((skipped_most + 4)) expected+='
ExtendedCopy.Large skipped
ReceiveCopyResults.CopyStatus skipped
iSCSICHAP.* skipped'
  [ "$physical" != 4096 ] || expected+='
CompareAndWrite.InvalidDataOutSize failed at test_compareandwrite_invalid_dataout_size.c:63 test_compareandwrite_invalid_dataout_size.c:73'
  # Its first test of task management ends the session, and the others would skip themselves.
  mapfile -t management < <(grep '^iSCSITMF\.' "$dir/tests")
else
  management=(iSCSITMF)
fi

# The suites that mostly sleep have a volume each. So has MultipathIO, which expects zeros in one block more than it has zeroed. The others share two.
volumes=(reserve6 sequence paths odd even read-only small)
cluster up --nodes 3 --disks 1 --size 512M --memory --targets >/dev/null
portal=127.0.0.1:$((port + 300))
sp-target add-group suite --protocol iscsi >/dev/null
sp-target add-portal suite "$portal" --node 1 --fixed >/dev/null
for volume in "${volumes[@]}"; do sp-volume create "$volume" --size 32M --template demo >/dev/null; done
sp-target export "${volumes[@]:0:5}" --group suite --all-hosts ${PHYSICAL_BLOCK:+--physical-block "$physical"} >/dev/null
sp-target export small --group suite --all-hosts --physical-block 512 >/dev/null
sp-target export read-only --group suite --all-hosts --read-only >/dev/null
wait_for '[ "$(sp-target exports --json | jq "map(select(.serving)) | length")" = "${#volumes[@]}" ]'
url_of() { echo "iscsi://$portal/$(sp-target exports --json | jq -r --arg volume "$1" '.[] | select(.volume == $volume).name')/0"; }

run() { # VOLUME SUITE...
  local url suite client=''
  trap 'kill $client 2>/dev/null; exit 1' TERM
  trap - EXIT
  url=$(url_of "$1")
  for suite in "${@:2}"; do
    timeout 200 iscsi-test-cu --dataloss --verbose --test "ALL.$suite" "$url" "$url" >"$dir/$1.$suite.out" 2>&1 &
    client=$!
    wait "$client" || true
  done
}
lane() { run "$@" & lanes+=($!); }

# "SUITE.TEST OUTCOME" of each test that has come to its end.
outcomes() {
  awk '
    function tell() { if (test != "" && outcome != "") print suite "." test, outcome; test = "" }
    FNR == 1 || /^Run Summary/ { tell() }
    /^Suite: / { suite = $2 }
    /^  Test: / { tell(); test = $2; outcome = ""; skipped = 0 }
    /\[SKIPP(ED|ING)\]/ { skipped = 1 }
    /(^|\.\.\.)passed/ { outcome = skipped ? "skipped" : "passed" }
    /(^|\.\.\.)FAILED/ { outcome = "failed at" }
    /^ +[0-9]+\. / && outcome ~ /^failed/ { outcome = outcome " " $2 }
    END { tell() }' "$@" | sort
}

mapfile -t suites < <(cut -d. -f1 "$dir/tests" | uniq | grep -vxE 'Reserve6|iSCSIcmdsn|iSCSITMF|MultipathIO')
suites+=("${management[@]}")
mapfile -t odd < <(printf '%s\n' "${suites[@]}" | sed -n '1~2p')
mapfile -t even < <(printf '%s\n' "${suites[@]}" | sed -n '2~2p')
lane reserve6 Reserve6
lane sequence iSCSIcmdsn
lane paths MultipathIO
lane odd "${odd[@]}"
lane even "${even[@]}"
lane read-only ReadOnly
lane small GetLBAStatus
wait "${lanes[@]}"
lanes=()

while read -r test; do
  outcome=passed
  while read -r pattern otherwise; do
    # shellcheck disable=SC2053 # it is a pattern
    [[ $test != $pattern ]] || outcome=$otherwise
  done <<<"$expected"
  echo "$test $outcome"
done <"$dir/tests" | sort >"$dir/wanted"
outcomes "$dir"/{reserve6,sequence,paths,odd,even}.*.out >"$dir/seen"
if ! diff "$dir/wanted" "$dir/seen" >"$dir/differences"; then
  for suite in $(sed -nE 's/^[<>] ([^.]+)\..*/\1/p' "$dir/differences" | sort -u); do tail -n 40 "$dir"/*."$suite".*out >&2; done
  fail "wanted (<) and seen (>): $(cat "$dir/differences")"
fi
count() { grep -c " $1" "$dir/seen"; }
[ "$(count passed)" -ge "$passed_least" ] && [ "$(count skipped)" -le "$skipped_most" ] || fail "$(count passed) passed, $(count skipped) skipped"
[ "$(outcomes "$dir/read-only.ReadOnly.out")" = 'ReadOnly.ReadOnlySBC passed' ] || fail "read-only: $(cat "$dir/read-only.ReadOnly.out")"
[ "$(outcomes "$dir/small.GetLBAStatus.out")" = "$(sed -n 's/^GetLBAStatus\..*/& passed/p' "$dir/tests" | sort)" ] ||
  fail "physical blocks of 512 bytes: $(cat "$dir/small.GetLBAStatus.out")"

timeout 60 qemu-img map -f raw --output json --start-offset $((9 * 512)) --max-length 8192 "$(url_of sequence)" |
  jq -e '.[0].start == 9 * 512 and (.[0].data | not)' >/dev/null || fail "QEMU gets no status of a block inside a physical one"
timeout 60 qemu-img convert --image-opts \
  "driver=raw,offset=$((63 * 512)),size=1M,file.driver=iscsi,file.transport=tcp,file.portal=$portal,file.target=$(url_of sequence | cut -d/ -f4)" "$dir/partition" ||
  fail "QEMU cannot copy a partition that begins at sector 63"
echo "$name: $(count passed) passed, $(count skipped) skipped, $(count failed) failed as expected; the read-only export passed, and GetLBAStatus with physical blocks of 512 bytes"
