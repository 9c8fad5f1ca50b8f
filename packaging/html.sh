#!/usr/bin/env bash
# html.sh OUTDIR: writes each man page as OUTDIR/NAME.SECTION.html, with an index.html. It needs mandoc, and no build.
set -euo pipefail
export LC_ALL=C

fail() { echo "html.sh: $2" >&2; exit "$1"; }
[[ $# -eq 1 && $1 == [!-]* ]] || fail 2 "usage: html.sh OUTDIR"
command -v mandoc >/dev/null || fail 3 "mandoc is missing. Run: apt-get install mandoc"
mkdir -p "$1"
out=$(realpath "$1")
cd "$(dirname "$0")/../man"

# mandoc links a page of the current directory by the first pattern of man=, and other pages by the second.
# It keeps a hyphen in the anchor of a section, but writes _ in a link to it. So all anchors get _.
render() {
  mandoc -T html -I os=sp -O 'style=style.css,man=%N.%S.html;FOREIGN' "$@" |
    sed -E 's, href="FOREIGN",,g; s,<body>,&<nav><a href="index.html">All pages</a></nav>,
      :hyphen; s/( (id="|href="#)[^"-]*)-/\1_/; t hyphen'
}

list() { # heading, page...
  local page
  printf '.Sh %s\n.Bl -column x x\n' "$1"
  for page in "${@:2}"; do
    printf '.It Xr %s %s Ta\n' "${page%.*}" "${page##*.}"
    sed -n '/^\.Nd /,/^\.Sh /{ /^\.Sh /q; s/^\.Nd //; p; }' "$page"
  done
  echo .El
}

for page in *.[1-8]; do
  render "$page" >"$out/$page.html" || fail 1 "cannot write $out/$page.html from man/$page"
done

{
  grep -m1 '^\.Dd' sp.7
  printf '.Dt SP\n.Os\n.Sh NAME\n.Nm sp\n.Nd the man pages\n'
  list 'START HERE' sp.7 sp-install.7 sp-recovery.7 sp-glossary.7
  list TOPICS *.7
  list COMMANDS *.[18]
  list 'FILES AND FORMATS' *.5
} | render | sed 's,<nav>.*</nav>,,; s,>LOCAL<,>Index<,' >"$out/index.html"

cat >"$out/style.css" <<'END'
:root { color-scheme: light dark; }
body { max-width: 56em; margin: 1em auto; padding: 0 1em; font: 1rem/1.5 sans-serif; }
h1 { font-size: 1.25em; margin-top: 1.5em; }
h2 { font-size: 1.1em; }
pre { overflow-x: auto; padding: 0.6em; background: #8882; }
td { padding-right: 1em; vertical-align: top; }
dd { margin-bottom: 0.6em; }
a.permalink { color: inherit; text-decoration: none; }
.head, .foot { width: 100%; margin-top: 1em; color: gray; }
.head-vol { text-align: center; }
.head-rtitle, .foot-os { text-align: right; }
.Bd-indent { margin-left: 2em; }
.Xr, code.Nm, .Fl { white-space: nowrap; }
code.Nm, .Fl, .Cm, .Ic { font-weight: bold; }
.Pa { font-style: italic; }
END
echo "the man pages are in $out/index.html"
