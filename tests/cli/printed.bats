# The command lines in the manual can be typed as they are printed.
load helper

# One simple command a line. Those with variables or placeholders are left out.
printed_commands() {
  sed -n '/^\.Bd/,/^\.Ed/p; s/^\.Dl //p' "$SP_SOURCE"/man/*.[1578] |
    sed -E ':more; /\\e$/ { N; s/\\e\n//; b more }; s/\\&//g; s/\\-/-/g; s/^[a-z0-9]*[#$] //; s/ +#.*//' |
    sed -E 's/ (\|\|?|&&)( |$)|; /\n/g' | sed -E 's/^ +//; s/ 2?[<>&].*//' |
    grep -E '^sp-[a-z-]+ ' | grep -vE '[$\\]|\.\.\.| [A-Z_]+( |$)' | sort -u
}

@test "each command accepts the arguments that the manual gives it" {
  make_config
  cd "$BATS_TEST_TMPDIR"
  # With --show-config, a command checks its arguments and does no work.
  checkable=$(for command in $(commands); do ! "$command" --help | grep -q -- --show-config || echo "$command"; done)
  count=0 faults=''
  while read -r command arguments; do
    grep -qx -- "$command" <<<"$checkable" || continue
    count=$((count + 1))
    said=$(xargs "$command" --show-config <<<"${arguments/--config \/*.toml/}" 2>&1) || faults+="$command $arguments: ${said%%$'\n'*}"$'\n'
  done < <(printed_commands)
  assert_equal "$faults" ''
  assert [ "$count" -gt 300 ]
}
