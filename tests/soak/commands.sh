# shellcheck shell=bash
# The functions that the commands in checks.tsv can use.

fresh_seeds() { # count, options of sp-sim...
  "$BUILD/bin/sp-sim" --seeds "$1" --first-seed "$FIRST" --jobs "$JOBS" --shrink "${@:2}"
}

system_tests() { # number of the part, count of parts
  OLD='' ctest --test-dir "$BUILD" --output-on-failure -j"$JOBS" --no-tests=error \
    -R '^system_' -I "$1,,$2"
}

# Deals the lines of the input into parts, and prints one part as words.
part() { sed -n "$1~$2p" | xargs; } # number of the part, count of parts
planted_bugs() { grep '^[a-z]' tests/planted/bugs.tsv | cut -f1 | sort -u; }
fuzz_targets() { basename -s _fuzz.cc tests/fuzz/*_fuzz.cc; }

# An interrupted build continues where it stopped.
build_release() { # commit, folder
  [ ! -e "$2/built" ] || return 0
  echo "building the programs of $1 into $2"
  mkdir -p "$2"
  git archive "$1" | tar -x -C "$2"
  cmake -S "$2" -B "$2/build" -G Ninja -DCMAKE_BUILD_TYPE=Release >/dev/null
  # No test uses an old simulator.
  # shellcheck disable=SC2046 # one word each
  tests/style/compile.sh "$2/build" $(basename -s .cc "$2"/cmd/*.cc | grep -E '^(sp-|storpool)' | grep -vx sp-sim)
  touch "$2/built"
}

# Runs a test with OLD set to the programs of a release.
with_release() { # commit, command...
  local folder=$BUILD/soak/release-$1
  if ! git cat-file -e "$1^{commit}" 2>/dev/null; then
    echo "the git history lacks $1; use a full clone"
    return 77
  fi
  build_release "$1" "$folder"
  OLD=$folder/build "${@:2}"
}
