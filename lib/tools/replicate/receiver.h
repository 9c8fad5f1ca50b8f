// The two halves of what sshd starts for another site. The process of the user sp-repl has no
// secret, and reads nothing that the site sends. It passes its standard input and output to a
// sandboxed process that systemd starts for it (sp-receive@.service), and waits for the outcome.
//
// The packets (platform/io/packet_linux.h), in order:
//   from the receiver   "ready" CONFIG_PATH
//   to it               VERB TIMEOUT_MS SITE TICKET, with the two descriptors
//   from it             the outcome, as of io::words_of_outcome
// Thread rule: one thread. The functions block.
#pragma once
#include "tools/replicate/verbs.h"

namespace sp::station {

// The verbs `serve` and `authorized-keys`. They do the work themselves if they run as root, or if
// this host has no receiver for their configuration.
Status serve_by_receiver(cli::Remote& remote, const Values& values);
Status print_keys_by_receiver(cli::Remote& remote, const Values& values);

// The verb `receive`.
Status receive(cli::Remote& remote, const Values& values);

}  // namespace sp::station
