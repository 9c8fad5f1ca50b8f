#!/usr/bin/env bash
# make tidy: the rules of STYLE.md that a program can check. Prints each fault with what to do instead; exit 1 when there is one.
# The rules on text and structure cover the whole tree. Linters and compilers cover the files that are new or changed since the commit SINCE, by
# default last_linted. ALL=1 lets them cover all files, and also runs clang-tidy in depth over all of lib and cmd.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
build=${BUILD:-build}
faults=0

fault() {
  echo "tidy: $*"
  faults=$((faults + 1))
}

# A rule whose path matches nothing checks nothing. Subshells find such paths too, so they go through a file.
unmatched=$(mktemp)
trap 'rm -f "$unmatched"' EXIT
listed() { git ls-files --cached --others --exclude-standard "$@"; }
all_files=$(listed)
readonly last_linted=07ef81f1 # only a commit that has passed CI
since=${SINCE:-$last_linted}
[ -z "${ALL:-}" ] || since=''
changed_files=$(tests/style/changed.sh "$since") || exit 1
only_changed() { grep -xFf <(echo "$changed_files"); }

sources() { # pathspec...
  local pattern
  for pattern in "$@"; do [ -n "$(listed "$pattern")" ] || echo "$pattern" >>"$unmatched"; done
  listed "$@"
}

any_of() { # regular expressions of paths: prints one that matches what any of them does
  local pattern IFS='|'
  for pattern in "$@"; do grep -qE "$pattern" <<<"$all_files" || echo "$pattern" >>"$unmatched"; done
  echo "${*:-^$}"
}

# --- include direction: what lib/CMakeLists.txt allows is what may be included ---------------------
declare -A uses group_of
groups=' '
while read -r folder list; do
  module=${folder##*/} group=${folder%%/*}
  uses[$module]=" $module $list " group_of[$module]=$group
  [[ $groups == *" $group " ]] || groups+="$group "
  for used in $list; do
    [ -n "${group_of[$used]:-}" ] || fault "lib/CMakeLists.txt: $module uses $used, which does not stand above it"
  done
done < <(sed -nE 's,^sp_module\(([a-z/]+)( USES ([a-z ]+))?.*,\1 \3,p' lib/CMakeLists.txt)
[ -n "${uses[*]:-}" ] || fault "lib/CMakeLists.txt: no line begins with sp_module("
for group in $(xargs -n 1 <<<"$groups" | sort | uniq -d); do
  fault "lib/CMakeLists.txt: the modules of $group do not stand together"
done
# What a used module includes in its headers comes along, so the allowance is transitive.
for _ in 1 2 3 4 5 6 7 8; do
  for module in "${!uses[@]}"; do
    for used in ${uses[$module]}; do
      for further in ${uses[$used]:-}; do
        [[ ${uses[$module]} == *" $further "* ]] || uses[$module]+="$further "
      done
    done
  done
done
never_uses() { # group, groups that none of its modules may reach
  local module used
  [[ $groups == *" $1 "* ]] || fault "tests/style/tidy.sh: there is no group $1"
  for module in "${!uses[@]}"; do
    [ "${group_of[$module]}" = "$1" ] || continue
    for used in ${uses[$module]}; do
      [[ " ${*:2} " != *" ${group_of[$used]:-} "* ]] || fault "lib/CMakeLists.txt: $1/$module reaches ${group_of[$used]}/$used"
    done
  done
}
never_uses consensus storage access
never_uses storage consensus access
never_uses access consensus storage
never_uses tools mgmt # commands reach the management service through api
never_uses sim tools
find_module() { # path below lib: sets `found`
  found=${1%%/*}
  [ "${group_of[$found]:-}" != "$found" ] || return 0
  found=${1#*/}
  found=${found%%/*}
}
while IFS=: read -r file line text; do
  find_module "${file#lib/}"
  module=$found
  find_module "${text#*\"}"
  [ -n "${uses[$module]:-}" ] || { fault "$file: module $module is not in lib/CMakeLists.txt"; continue; }
  [[ ${uses[$module]} == *" $found "* ]] ||
    fault "$file:$line: $module may not include $found (order: lib/CMakeLists.txt)"
done < <(sources 'lib/*.h' 'lib/*.cc' | xargs grep -nE '^#include "[a-z_]+/' /dev/null)
while IFS=: read -r file line _; do
  [ "$file" = cmd/sp-mgmt.cc ] || fault "$file:$line: a command reaches the management service through api"
done < <(sources 'cmd/*.cc' | xargs grep -n '^#include "mgmt/' /dev/null)

# --- third-party headers stay where they belong -----------------------------------------------------
only_in() { # header pattern, path patterns
  local places
  places=$(any_of "${@:2}")
  while IFS=: read -r file line text; do
    [[ $file =~ $places ]] || fault "$file:$line: $text belongs into $places only"
  done < <(sources 'lib/*' 'cmd/*.cc' | grep -E '\.(h|cc)$' | xargs grep -nE "^#include <($1)" /dev/null)
}
only_in 'liburing' '^lib/platform/io/.*uring' '^lib/access/attach/ublk'
only_in 'sqlite3' '^lib/consensus/state/'
only_in 'openssl' '^lib/api/http_(certificate|channel)\.cc' '^lib/platform/crypto/.*\.cc' '^lib/cluster/wire/.*\.cc'
only_in 'httplib' '^lib/api/.*\.cc' '^lib/mgmt/http/.*\.cc' '^lib/api/http_front\.h' '^lib/tools/usage/http_client\.cc' '^lib/tools/stats/http_linux\.cc' '^lib/tools/csi/kubernetes_linux\.cc'
only_in 'grpc|google/protobuf' '^lib/tools/csi/server_linux\.cc'
only_in 'nlohmann' ^lib/api/
only_in 'CLI/' '^lib/tools/cli/.*\.cc'
only_in 'toml' '^lib/tools/cli/.*\.cc'
only_in 'fuse' # nobody: FUSE is spoken by its kernel interface
only_in 'blkid|libnvme' ^lib/{storage/disk,storage/nvme,health}/'.*\.cc'
only_in 'libfdisk' '^lib/storage/disk/.*\.cc'
only_in 'zstd' '^lib/backup/stores/.*\.cc'
only_in 'isa-l' '^lib/platform/base/.*\.cc'
only_in 'tsl/' '^lib/platform/base/flat_map\.h'

# --- nothing above io touches the outside world -----------------------------------------------------
# Below the seam by nature: the real half of io, the device drivers of attach, *_linux.cc files, the threads of the HTTP library.
seam=$(any_of ^lib/platform/io/linux/{real,kernel,uring,epoll,disk_threads,memory_disk,fd_watch,file_lock,local_place,ring_,shared_memory} ^lib/access/attach/{fuse,ublk,nbd_kernel,loop,device} \
  ^lib/api/{http,client} ^lib/mgmt/{http/,requests/gate} ^lib/tools/{cli,volume,admin,drive,offline}/ ^lib/tools/bench/bench_ \
  ^lib/tools/exports/{attach_serving,share_verbs,target_service} '^lib/[a-z/]+/[a-z_]+_linux')
banned() { # pattern, replacement
  while IFS=: read -r file line text; do
    [[ $file =~ $seam ]] || fault "$file:$line: '$(xargs -0 <<<"$text" | cut -c1-60)': $2"
  done < <(sources 'lib/*.h' 'lib/*.cc' | xargs grep -nE "$1" /dev/null | grep -vE ':[0-9]+: *//')
}
banned '(steady|system|high_resolution)_clock|clock_gettime|gettimeofday|[^_a-z]time\(NULL|[^_a-z]time\(nullptr' 'use io::Clock'
banned '[^_a-zA-Z.>:](rand|srand|drand48)\(|std::(mt19937|random_device)|getrandom' 'use io::Random'
banned 'std::(thread|mutex|condition_variable|async)[^_a-z]|pthread_' 'one reactor, one thread: use io::Reactor'
banned '[^_a-z](usleep|nanosleep|sleep)\(|sleep_for' 'use io::Timer'
banned '[^_a-z](map|set)<(const )?[A-Za-z_:]+\*' 'an order of addresses differs from run to run: key it by an id'
banned '(^|[^a-zA-Z_])::(open|socket|connect|bind|listen|read|write)\(|[^_a-zA-Z.>:](ioctl|mmap|fork|fopen)\(' 'use io::Disk and io::Net'

# --- what the kernel may still use goes after whoever made it stop --------------------------------------
banned 'socket_?->(send|receive)\([^;]*\[[^];]*(this|&)\]' 'capture an owner of the memory in the completion: the kernel may use it after this object is gone'
while IFS=: read -r file line; do
  fault "$file:$line: a Disk is the last member, so that it is destroyed before the memory that its operations use"
done < <(sources 'lib/*.h' 'lib/*.cc' | xargs awk '
  FNR == 1 { at = 0 }
  at && !/^ *(\/\/.*)?$/ { if (!/^ *};|\) (const )?\{/) print FILENAME ":" at; at = 0 }
  /^ +std::unique_ptr<io::Disk> [a-z_]+;/ { at = FNR }')

everywhere() { # pattern, replacement
  while IFS=: read -r file line text; do
    fault "$file:$line: '$(xargs -0 <<<"$text" | cut -c1-60)': $2"
  done < <(sources 'lib/*' 'cmd/*' | grep -E '\.(h|cc)$' | xargs grep -nE "$1" /dev/null | grep -vE ':[0-9]+: *//')
}
everywhere '[^_a-zA-Z](strcpy|strcat|sprintf|vsprintf|gets)\(' 'use fmt::format or std::string'
everywhere '(^|[^_a-zA-Z])assert\(' 'use SP_ASSERT: assertions stay on'
everywhere '[^_a-zA-Z.>:]exit\(|std::(exit|quick_exit)' 'return a Result; main turns it into an exit code'
everywhere 'TODO|FIXME|XXX' 'name what is missing in an issue, and build it'
everywhere '\bthrow\b|\bcatch \(\.\.\.\)' 'errors are Results; catch a library by its own exception type'
only_at() { # pattern, replacement, path patterns
  local places
  places=$(any_of "${@:3}")
  while IFS=: read -r file line _; do
    [[ $file =~ $places ]] || fault "$file:$line: $2"
  done < <(sources 'lib/*' 'cmd/*' | grep -E '\.(h|cc)$' | xargs grep -nE "$1" /dev/null | grep -vE ':[0-9]+: *//')
}
only_at '"[^"]*\b(anew|mend(s|ed)?|for good|(stands?|stood) still|(no|for|is|its|has) room)\b[^"]*"' \
  'a message uses a word that STYLE.md forbids' ^lib/sim/ ^lib/cluster/map/disk_rules.h
everywhere 'co_await[^;]*(\{[^}]|\[[=a-z&])' 'use SP_AWAIT: g++ 12 destroys temporaries of this expression twice'
only_at 'co_(await|return)|SP_AWAIT' 'the data path uses callbacks, because a task allocates memory' \
  ^lib/platform/{base/task,io/waits} ^lib/{api,backup,mgmt,sim,tools}/
only_at 'message\(\)(\.(r?find|starts_with|ends_with)\(| [=!]= )"' 'branch on the Reason of an error, not on its text' ^lib/api/released_errors
while IFS=: read -r file line _; do
  fault "$file:$line: __FILE__ may name another checkout: use source_tree() of tests/source_tree.h"
done < <(sources 'tests/*.cc' 'tests/*.h' | xargs grep -n __FILE__ /dev/null | grep -vE ':[0-9]+: *//')

# --- lengths ------------------------------------------------------------------------------------------
while read -r lines file; do
  [ "$file" = total ] || [ "$lines" -le 800 ] || fault "$file: $lines lines, at most 800: split it by responsibility"
done < <(sources '*.h' '*.cc' '*.sh' | xargs wc -l)
while IFS=: read -r file line _; do
  fault "$file:$line: longer than 100 columns (make format)"
done < <(sources 'lib/*' 'cmd/*' 'tests/*' | grep -E '\.(h|cc)$' | xargs grep -nE '^[^"]{101,}$' /dev/null | grep -v 'http')

# (A line with a string in it may be longer: formatters do not break strings, and people search for them.)

# --- headers: guarded, with a contract, used by someone ---------------------------------------------
declare -A included_by once
while IFS=: read -r file text; do
  name=${text#*\"}
  included_by[${name%\"*}]+=" $file"
done < <(sources '*.cc' '*.h' | xargs grep -E '^#include "' /dev/null)
while read -r file; do once[$file]=1; done < <(sources '*.h' | xargs grep -l '^#pragma once' /dev/null)
while read -r header; do
  read -r first <"$header"
  [[ $first == //* ]] || fault "$header: starts with a paragraph that says what it is"
  [ -n "${once[$header]:-}" ] || fault "$header: #pragma once is missing"
  name=${header#lib/}
  name=${name#tests/}
  users="${included_by[$name]:-}${included_by[${header##*/}]:-}"
  [ -n "${users// $header/}" ] || fault "$header: nobody includes it"
done < <(sources 'lib/*.h' 'tests/*.h')

# --- every command has its page, its completion, and is installed -----------------------------------
for source in $(sources 'cmd/sp-*.cc'); do
  command=$(basename "$source" .cc)
  ls "man/$command".[18] >/dev/null 2>&1 || fault "$source: no man page man/$command.8"
  grep -q "$command" completions/sp.bash 2>/dev/null || fault "$source: no completion in completions/sp.bash"
done
for source in $(sources 'cmd/*'); do
  [ "$source" = cmd/CMakeLists.txt ] || [ -x "$source" ] || grep -q '^int main(' "$source" ||
    fault "$source: cmd holds one file for each program; move this into lib/tools"
done
for page in $(sources 'man/*'); do
  mandoc -T lint -W error "$page" >/dev/null 2>&1 || fault "$page: $(mandoc -T lint -W error "$page" 2>&1 | head -1)"
done

# --- pages of text: short lines, and what holds instead of how it came to be ------------
while IFS=: read -r file line; do
  fault "$file:$line: longer than 100 columns: break the line (only tables and code may be longer)"
done < <(sources '*.md' | xargs awk 'FNR == 1 { code = 0 } /^```/ { code = !code } !code && !/^(\||    )/ && length > 100 { print FILENAME ":" FNR }')
diary='\b(no longer|used to|(was|were|been) found|formerly|previously|not kept|seeds? [0-9]+|(?<!just )(?<!from )(?<!by )now(?! and then)|it was [0-9]+|instead of [0-9]+)\b|-> [0-9]|#[0-9]'
while IFS=: read -r file line text; do
  fault "$file:$line: '$(grep -oiP -m1 "$diary" <<<"$text" | head -1)' tells a history: say what holds today; the commits have the rest"
done < <(sources '*.md' | xargs grep -niP "$diary" /dev/null)
tests/style/documents.sh || fault "tests/style/documents.sh: see above"

# --- planted bugs, probes, points of buggify: the tables and the code name the same --------------------
named_alike() { # table, macro in the table, macro in the code
  diff <(sed -nE "s/^$2\(([a-z_0-9]+),.*/\1/p" "$(sources "$1")" | sort) \
    <(sources 'lib/*.cc' 'lib/*.h' | grep -vE "$(any_of ^lib/platform/base/p ^lib/platform/io/buggify)" | xargs grep -ohE "$3\([a-z_0-9]+[,)]" | sed -E 's/.*\((.*)[,)]/\1/' | sort -u) |
    sed -nE 's/^< /in the table, not in the code: /p; s/^> /in the code, not in the table: /p'
}
while read -r difference; do fault "lib/platform/base/planted_bugs.def: $difference"; done < <(named_alike lib/platform/base/planted_bugs.def SP_BUG SP_PLANTED_BUG)
while read -r difference; do fault "lib/platform/base/probes.def: $difference"; done < <(named_alike lib/platform/base/probes.def 'SP_PROBE_R[A-Z]*' SP_PROBE)
while read -r difference; do fault "lib/platform/io/buggify.def: $difference"; done < <(named_alike lib/platform/io/buggify.def SP_POINT SP_BUGGIFY)

# --- shell ------------------------------------------------------------------------------------------
while read -r place; do
  fault "$place: set -e ignores a failure of '! A', and of A in 'A && B': add '|| fail ...', or write two commands"
done < <(sources 'tests/*.sh' 'tests/*.bats' 'tests/*.bash' '.ci/run' | xargs awk -f tests/style/idle_checks.awk)

# --- headers compile on their own: those that no source of the same name includes before anything else --------
generated=$(mktemp -d)
trap 'rm -rf "$unmatched" "$generated"' EXIT
protoc -Ilib/tools/csi --cpp_out="$generated" csi.proto || fault "lib/tools/csi/csi.proto: see above"
packaging/chart-header.sh "$generated" || fault "packaging/chart-header.sh: see above"
export CPLUS_INCLUDE_PATH=$generated${CPLUS_INCLUDE_PATH:+:$CPLUS_INCLUDE_PATH}
compile_alone() { # header: prints the compiler's first error
  local said
  said=$(LC_ALL=C tests/style/unless_passed.sh "$1" g++ -std=c++20 -w -fsyntax-only -DSP_VERSION='"x"' -Ilib "$1" 2>&1) && return
  echo "$1: does not compile on its own: $(grep -m1 'error' <<<"$said" || head -1 <<<"$said")"
}
export -f compile_alone
while read -r text; do fault "$text"; done < <(
  while read -r header; do
    own=${header%.h}.cc
    [ -f "$own" ] && [[ $(grep -m1 '^#include' "$own") == "#include \"${header#lib/}\"" ]] || echo "$header"
  done < <(sources 'lib/*.h' | only_changed) | xargs -r -P "$(nproc)" -n 1 bash -c 'compile_alone "$1"' bash
)

# --- linters of newer files -------------------------------------------------------------------------
while read -r file; do
  [ -e "$file" ] || fault "tests/style/older_sources.txt: $file does not exist: remove the line, or write the path that the file was moved to"
done < <(grep -v '^#' tests/style/older_sources.txt)
SINCE=$since tests/style/lint.sh || fault "tests/style/lint.sh: see above"

# --- clang-tidy -------------------------------------------------------------------------------------
SINCE=$since tests/style/tidy_newer.sh || fault "clang-tidy: see above"
if [ -n "${ALL:-}" ]; then
  cmake -S . -B "$build" -G Ninja >/dev/null # for the command of each source
  sources 'lib/*.cc' 'cmd/*.cc' | xargs -P "$(nproc)" -n 4 clang-tidy --quiet -p "$build" 2>/dev/null ||
    fault "clang-tidy: see above"
fi

while read -r pattern; do
  fault "tests/style/tidy.sh: the path pattern '$pattern' matches no file: correct it, or remove it"
done < <(sort -u "$unmatched")

if [ "$faults" -gt 0 ]; then
  echo "tidy: $faults faults"
  exit 1
fi
echo "tidy: clean"
