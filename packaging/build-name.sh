#!/bin/sh
# build-name.sh FILE: writes the commit of the sources into FILE, for --version.
mkdir -p "$(dirname "$1")"
git -C "$(dirname "$0")/.." --git-dir=.git describe --always --dirty --exclude='*' >"$1" 2>/dev/null || echo unknown >"$1"
chmod 644 "$1"
