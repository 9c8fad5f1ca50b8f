# kept_sections.awk NEW OLD: the page NEW, and behind it the sections of OLD that NEW does not have.
NR == FNR { if (/^## /) made[$0] = 1; print; next }
$0 == "# Runs of their own" { keeps = 0 }
/^## / {
  keeps = !($0 in made)
  if (keeps && !told++) print "\n# Runs of their own\nThe sections below are not of the run above.\n"
}
keeps
