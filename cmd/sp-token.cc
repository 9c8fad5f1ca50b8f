// sp-token: the tokens of the control API.
//   sp-token list [NAME] | whoami | create NAME --role ROLE | update NAME | rotate NAME
//   | revoke NAME NAME | resume NAME...
// Exit codes: sp(7).
#include "tools/admin/token_verbs.h"
#include "tools/cli/member_scope.h"

using namespace sp;

namespace {

void add_settings(cli::Options& verb, cli::TokenValues& v) {
  verb.text("--expires", "DURATION", v.expires,
            "End the token after this time, like 90d, or 'never' (default).");
  verb.text("--networks", "LIST", v.networks,
            "Accept the token only from these networks, like 10.0.0.0/24,fd00::/64. 'none' removes "
            "the restriction.");
  verb.choice("--plain-http", {"yes", "no"}, v.plain_http,
              "Accept the token without TLS (default no).");
  verb.choice("--rules", {"default", "careful", "driver", "multi-cluster"}, v.rules,
              "The rules for the requests of this token; see sp-api(7).");
  verb.text("--volumes", "LIST", v.volumes,
            "The volumes that a token of the role host may attach, or 'none' (default).");
  verb.check(
      [&v] { return v.expires.empty() ? Status() : cli::checked(cli::parse_expiry(v.expires)); });
}

void add_output(cli::Options& verb, cli::TokenValues& v) {
  verb.text("--output", "PATH", v.output, "Write the token to this file, and do not print it.");
  verb.flag("--overwrite", v.overwrite, "Replace the file if it exists.");
}

Status usage_unless(bool is_right, const char* message) {
  return is_right ? Status() : Status(Error(Code::invalid, message));
}

}  // namespace

int main(int argc, char** argv) {
  cli::TokenValues v;
  cli::Options options("sp-token",
                       "List, create, rotate and revoke the tokens of the control API.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("NAME", v.name, "Name of the token.");
  };
  const char* const force_help = "Do it even if administrators or services are shut out.";

  options.verb("list", "List the tokens, or show all settings of one.")
      .optional_argument("NAME", v.name, "Name of the token.")
      .flag("--all", v.all, "Also list revoked tokens.")
      .run([&] {
        const int code = cli::list_tokens(remote, v);
        return v.name.empty() ? cli::of_one_member(remote, code) : code;
      });
  options.verb("whoami", "Show the token that commands use on this host.").run([&] {
    return cli::show_own_token(remote);
  });

  auto& creating = verb("create", "Create a token, and print it once.");
  creating
      .choice("--role", {"viewer", "host", "volumes", "operator", "admin"}, v.role,
              "What the token may do.")
      .required();
  creating.text("--tenant", "NAME", v.tenant, "Confine the token to the volumes of this tenant.");
  creating.text("--host", "NODE", v.host,
                "Number or name of the node or host, for a token of the role host.");
  creating.check([&] { return cli::check_token_host("--host", v.host); });
  creating.text("--computer", "NODE", v.computer,
                "Revoke the token when this node or host leaves the cluster.");
  creating.check([&] { return cli::check_token_host("--computer", v.computer); });
  add_settings(creating, v);
  add_output(creating, v);
  creating.check([&] {
    return usage_unless((v.role == "host") != v.host.empty(),
                        "give --host NODE with the role host, and with no other role");
  });
  remote.creating(creating).run([&] { return cli::create_token(remote, v); });

  auto& updating = verb("update", "Change the settings of a token.");
  add_settings(updating, v);
  remote.changing(updating).flag("--force", v.force, force_help).run([&] {
    return cli::update_token(remote, v);
  });

  auto& rotating = verb("rotate", "Give a token a new secret, and print it once.");
  rotating.duration("--grace", v.grace, "How long the old secret stays valid (default 1d).");
  add_output(rotating, v);
  remote.changing(rotating).run([&] { return cli::rotate_token(remote, v); });

  auto& revoking = verb("revoke", "End a token permanently.");
  v.confirmation.add(revoking, remote, v.name);
  revoking.flag("--old", v.old, "End only the secret from before the last rotation.");
  revoking.flag("--force", v.force, force_help).run([&] { return cli::revoke_token(remote, v); });

  remote
      .changing(
          options.verb("resume", "Accept tokens again that a rebuild of the state has suspended."))
      .optional_arguments("NAME", v.names, "Names of the tokens.")
      .flag("--all", v.all, "Resume all suspended tokens.")
      .check([&] { return usage_unless(v.all == v.names.empty(), "give either names or --all"); })
      .run([&] { return cli::resume_tokens(remote, v); });
  return options.execute(argc, argv);
}
