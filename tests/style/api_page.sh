#!/usr/bin/env bash
# api_page.sh [--write]: checks man/sp-api.7 against the declarations of the calls, or updates the page. Build unit_mgmt first; BUILD names its build folder.
# The summary, the role and the arguments of each entry are generated (tests/unit/mgmt/api_page_test.cc). The text below them, and the place of the entry, stay.
# A new call gets an entry under "Other calls". Exit 1 if the page is outdated, or has an entry without a call.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$*" = '' ] || [ "$*" = --write ] || { echo "usage: api_page.sh [--write]" >&2; exit 2; }
[ $# -eq 0 ] || export SP_API_PAGE_WRITE=1
exec "${BUILD:-build}/tests/unit_mgmt" --minimal --test-case='sp-api(7) is as the declarations*'
