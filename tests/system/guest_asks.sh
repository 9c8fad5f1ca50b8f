# shellcheck shell=bash
# How a script in a virtual machine has things done outside, through the folder that both see. One request at a time.

# Inside. The machine outside has its loopback at the gateway.
target_ip=$(ip route | awk '$1 == "default" { print $3 }')
export target_ip
ask() { # VERB WORD...: prints what on_VERB prints, and fails if that does
  local status
  echo "$*" >/share/request.new
  mv /share/request.new /share/request
  until [ -e /share/status ]; do sleep 0.05; done
  cat /share/answer
  read -r status </share/status
  rm /share/status
  return "$status"
}

# Outside.
answer_requests() { # FOLDER PID: as long as that process lives
  local words status
  while kill -0 "$2" 2>/dev/null; do
    [ -e "$1/request" ] || { sleep 0.05; continue; }
    read -r -a words <"$1/request"
    rm "$1/request"
    status=0
    "on_${words[0]}" "${words[@]:1}" >"$1/answer" || status=$?
    echo "$status" >"$1/status.new"
    mv "$1/status.new" "$1/status"
  done
}
