// storpool_confshow: prints some of the settings of storpool.conf(5) for this host.
//   storpool_confshow [-e | -n] [KEY]...
// Exit codes: sp(7).
#include <cstdio>

#include "tools/cli/exit_code.h"
#include "tools/cli/options.h"
#include "tools/compat/conf_files.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("storpool_confshow", "Print settings of storpool.conf for this host.");
  std::vector<std::string> keys;
  bool for_shell = false, values_only = false;
  options.optional_arguments("KEY", keys, "Print only these settings.");
  options.flag("-e,--shell", for_shell, "Quote values, for eval of a shell.");
  options.flag("-n,--values", values_only, "Print the values without their keys.");
  options.check([&]() -> Status {
    if (for_shell && values_only) return Error(Code::invalid, "give --shell or --values, not both");
    return ok_status();
  });
  options.run([&]() -> int {
    std::vector<std::string> warnings;
    const auto settings = compat::load_settings(compat::host_name(), &warnings);
    for (const std::string& text : warnings)
      std::fputs(("storpool_confshow: warning: " + text + "\n").c_str(), stderr);
    if (!settings.ok()) return cli::fail("storpool_confshow", settings.error());
    if (keys.empty())
      for (const auto& [key, value] : *settings) keys.push_back(key);
    std::string missing;
    for (const std::string& key : keys) {
      const auto found = settings->find(key);
      if (found == settings->end())
        missing += " " + key;
      else if (values_only)
        std::puts(found->second.c_str());
      else
        std::fputs(compat::settings_text({*found}, for_shell).c_str(), stdout);
    }
    if (missing.empty()) return cli::exit_done;
    return cli::fail("storpool_confshow",
                     Error(Code::not_found, compat::conf_path() + " lacks" + missing +
                                                " for this host: see storpool.conf(5)"));
  });
  return options.execute(argc, argv);
}
