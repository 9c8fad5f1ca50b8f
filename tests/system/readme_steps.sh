# shellcheck shell=bash
# readme_steps.sh, to be sourced after one_cluster.sh: runs each command line of README.md on the
# local cluster that the page starts. Only the folders and the ports differ. A line of `make` must
# name targets that exist, and `sp-attach` without a socket runs only where block devices work.
# shellcheck disable=SC2016,SC2154 # `eval` expands the words; what one_cluster.sh sets

# The indented lines and the blocks of sh, without their comments.
readme_lines() {
  awk '/^```/ { fence = fence == "" ? $0 : ""; next }
    fence == "```sh" || (fence == "" && /^    [^ ]/)' "$root/README.md" |
    sed -E 's/^ +//; s/(^| +)# .*//; /^$/d'
}

has_targets() { # words of make
  local word
  for word; do
    [[ $word == *=* ]] || grep -qE "^([a-z0-9-]+ )*$word( [a-z0-9-]+)*:" "$root/Makefile" ||
      fail "README: make has no target $word"
  done
}

run_readme() (
  local lines line words
  mapfile -t lines < <(readme_lines)
  unset SP_CONFIG SP_NODE
  trap 'jobs -p | xargs -r kill' EXIT
  for line in "${lines[@]}"; do
    echo "$SECONDS s: README: $line"
    read -ra words <<<"$line"
    line=$(sed -E 's,\$PWD/build/,$build/,; s,examples/local-cluster\.sh,cluster,
      s,/tmp/sp-local-cluster,$dir/cluster,; s,/tmp/,$dir/,' <<<"$line")
    case $line in
      make | 'make '*) has_targets "${words[@]:1}" ;;
      sp-attach*--socket*)
        eval "$line" >"$dir/readme-attach.log"
        wait_for "nbdinfo --size 'nbd+unix:///${words[1]}?socket=$dir/${words[3]##*/}' >/dev/null 2>&1"
        ;;
      sp-attach*)
        cluster check-devices || continue
        eval "$line" >"$dir/readme.log"
        [ -b "$dir/dev/${words[1]}" ] || fail "README: ${words[1]} has no block device"
        ;;
      kill*)
        eval "$line"
        wait
        [[ $(sp-attach --list --format=tsv --no-header | cut -f1) != *v2* ]] || fail "README: v2 is still attached"
        ;;
      *) eval "$line" >"$dir/readme.log" || fail "README: $line: exit code $?" ;;
    esac
  done
  [[ ${lines[*]} == *'local-cluster.sh up'* && ! -e $dir/cluster ]] || fail "README does not start a cluster and remove it"
)
