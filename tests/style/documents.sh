#!/usr/bin/env bash
# documents.sh: the pages on the source tree name only what exists, and leave out no module.
# Prints each fault; exit 1 when there is one. It needs no build.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
readonly names=docs/source-names.md
pages=(ARCHITECTURE.md "$names" lib/README.md lib/*/README.md)
status=0

fault() {
  echo "$*"
  status=1
}

# A path is a word in backticks with a slash. It is relative to lib or to the top, and may have a *.
check_paths() {
  local page line path
  while IFS=: read -r page line path; do
    compgen -G "lib/$path" >/dev/null || compgen -G "$path" >/dev/null ||
      fault "$page:$line: $path does not exist: correct the path, or remove the statement"
  done < <(grep -noP '`\K[a-z_]+/[\w./*-]*(?=`)' "${pages[@]}")
}

check_man_pages() {
  local page line name
  while IFS=: read -r page line name; do
    [ -e "man/${name/(/.}" ] || fault "$page:$line: there is no man page $name)"
  done < <(grep -noP '\b(sp|storpool)([-._][-a-z]+)?\([1-8](?=\))' "${pages[@]}")
}

check_modules() {
  local folder group page
  while read -r folder; do
    group=${folder%%/*} page=lib/${folder%%/*}/README.md
    grep -q "^  $group/ " ARCHITECTURE.md || fault "ARCHITECTURE.md: add $group to the source tree"
    grep -qsE "\`($group/)?${folder##*/}\`" "$page" || fault "$page: describe the module $folder"
  done < <(sed -nE 's,^sp_module\(([a-z/]+).*,\1,p' lib/CMakeLists.txt)
}

# A name with a capital is a type, or the title of a comment. Any other names a file, or is in one.
is_named_in() { # name, path
  case $1 in
    [A-Z]*) grep -rqsE "^ *(class|struct|enum class|using) $1\b|^// $1:" "$2" ;;
    *) [[ ${2##*/} == "$1".* ]] || grep -rqsw --include='*.h' "$1" "$2" ;;
  esac
}

check_source_names() {
  local line entry form='^- \*\*([A-Za-z]+)\*\* \(`([^`]+)`\):'
  while IFS=: read -r line entry; do
    if [[ ! $entry =~ $form ]]; then
      fault "$names:$line: an entry begins with - **Name** (\`path\`):"
    elif ! is_named_in "${BASH_REMATCH[1]}" "lib/${BASH_REMATCH[2]}"; then
      fault "$names:$line: ${BASH_REMATCH[2]} has no ${BASH_REMATCH[1]}: correct or remove it"
    fi
  done < <(grep -n '^- ' "$names")
}

for page in "${pages[@]}"; do
  [ -f "$page" ] || fault "tests/style/documents.sh: $page does not exist"
done
check_paths
check_man_pages
check_modules
check_source_names
exit "$status"
