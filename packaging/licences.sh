# shellcheck shell=bash disable=SC2154,SC2034 # the scripts that read this file set and use variables
# The licences of what the portable packages and the image bundle. It needs $stage, and $our_notice,
# the file that explains them.

# Their code is compiled into the programs.
header_packages=(libcli11-dev libtomlplusplus-dev nlohmann-json3-dev robin-map-dev)

add_licence() { # our package, Debian's package, what we bundle of it...
  local folder=$stage/$1/usr/share/licenses/$1 notice=/usr/share/doc/$2/copyright source source_version text part
  source=$(dpkg-query -W -f '${source:Package}\n' "$2" | sort -u)
  source_version=$(dpkg-query -W -f '${source:Version}\n' "$2" | sort -u)
  install -D -m 644 "$notice" "$folder/$source.copyright"
  # Debian's notices only refer to the common licences, which other systems do not have.
  for text in /usr/share/common-licenses/*; do
    if grep -qF "$text" "$notice"; then install -m 644 "$text" "$folder/"; fi
  done
  install -m 644 LICENSE "$our_notice" "$folder/"
  for part in "${@:3}"; do printf '%s\t%s=%s\n' "$part" "$source" "$source_version"; done >>"$folder/bundled.tsv"
}

debian_package_of() { # file
  local path
  path=$(realpath "$1")
  # dpkg knows some files of /usr/lib by their path in /lib.
  { dpkg-query -S "$path" "${path#/usr}" 2>/dev/null || true; } | cut -d: -f1 | grep -m 1 . ||
    { echo "$1 is not from a Debian package, so its licence is unknown. Build with Debian's library." >&2; return 1; }
}
