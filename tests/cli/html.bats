# packaging/html.sh, and the references of README.md and docs/. These tests need no build.
load helper

setup_file() {
  cd "$BATS_FILE_TMPDIR" || return
  "$SP_SOURCE/packaging/html.sh" 'new folder/html'
}
setup() { cd "$BATS_FILE_TMPDIR/new folder/html" || return; }

@test "each man page is written, is in the index, and links back to the index" {
  for page in "$SP_SOURCE"/man/*; do
    grep -qF "href=\"${page##*/}.html\"" index.html || fail "the index lacks $page"
    grep -qF 'href="index.html"' "${page##*/}.html"
  done
  [[ $(tr -s ' \n' ' ' <index.html) == *"$(sed -n 's/^\.Nd //p' "$SP_SOURCE/man/sp-plan.8")"* ]]
}

@test "a page of sp is a link, and a foreign page is plain text" {
  grep -qF 'href="sp.toml.5.html">sp.toml(5)</a>' sp-setup.8.html
  grep -qF '<a class="Xr">ssh(1)</a>' sp-setup.8.html
}

@test "each link leads to a file" {
  for target in $(grep -ohP 'href="\K(?!https?:)[^"#]+' ./*.html | sort -u); do
    [ -s "$target" ] || fail "dead link: $target"
  done
}

@test "each link within a page leads to a section" {
  run comm -23 <(grep -oP 'href="#\K[^"]+' ./*.html | sort -u) <(grep -oP ' id="\K[^"]+' ./*.html | sort -u)
  assert_output ''
}

@test "html.sh refuses a missing directory name, and fails where it cannot write" {
  run "$SP_SOURCE/packaging/html.sh"
  assert_failure 2
  run "$SP_SOURCE/packaging/html.sh" index.html/below
  assert_failure 1
}

@test "the files and man pages that README.md and docs/ name exist" {
  for text in "$SP_SOURCE"/README.md "$SP_SOURCE"/docs/*.md; do
    for target in $(grep -oP '\]\(\K(?!https?:)[^)#]+' "$text"); do
      [ -e "${text%/*}/$target" ] || fail "$text: dead link: $target"
    done
    for page in $(grep -oP '\b(sp|storpool)([-._][-a-z]+)?\([1-8](?=\))' "$text" | tr '(' .); do
      [ -e "$page.html" ] || fail "$text: there is no man/$page"
    done
  done
}
