#!/usr/bin/env bash
# chart-header.sh FOLDER: writes FOLDER/chart_files.h, which has each file of chart/common as a
# string constant. So `sp-csi manifests` prints the same objects as the Helm chart.
set -euo pipefail
{
  echo '#pragma once'
  echo 'namespace sp::csi::chart {'
  for file in "$(dirname "$0")"/chart/common/*; do
    name=${file##*/}
    printf 'inline constexpr char %s[] = R"chart(%s\n)chart";\n' "${name//[-.]/_}" "$(<"$file")"
  done
  echo '}'
} >"${1:?name a folder}/chart_files.h"
