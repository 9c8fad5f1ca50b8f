#include "tools/cli/options.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <deque>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/nearest_word.h"
#include "tools/cli/text_file.h"
#include "tools/cli/unknown_words.h"
#include "tools/cli/version_text.h"

namespace sp::cli {

namespace {

// A word of `$(cat FILE)` ends with one when the file has the line ends of Windows.
std::string without_carriage_return(std::string word) {
  if (word.ends_with('\r')) word.pop_back();
  return word;
}

// CLI11 2.4 refuses to add an argument with a name such as NAME=VALUE. Only its help and its
// messages use that name, so the argument gets it afterwards.
struct ArgumentName : CLI::Option {
  static void set(CLI::Option& option, const std::string& name) {
    option.*(&ArgumentName::pname_) = name;
  }
};

// The verbs come before the options, most of which all commands have.
class VerbsFirst : public CLI::Formatter {
 public:
  std::string make_positionals(const CLI::App* app) const override {
    return Formatter::make_positionals(app) +
           Formatter::make_subcommands(app, CLI::AppFormatMode::Normal);
  }
  std::string make_subcommands(const CLI::App*, CLI::AppFormatMode) const override { return ""; }
};

template <class Value>
CLI::Option* add_named(CLI::App& app, const std::string& names, Value& into,
                       const std::string& help) {
  if (names.starts_with('-')) return app.add_option(names, into, help);
  std::string accepted = names;
  std::replace_if(
      accepted.begin(), accepted.end(),
      [](char c) { return c == '=' || c == ':' || c == '{' || c == ' '; }, '_');
  CLI::Option* const option = app.add_option(accepted, into, help);
  ArgumentName::set(*option, names);
  return option;
}

std::vector<std::string> long_options_of(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::Option* option : app.get_options())
    for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  return names;
}

// CLI11 names words that are left over in reverse order, and only when nothing else is wrong.
std::vector<std::string> faults_of_line(const CLI::App& app, const CLI::ParseError& error) {
  Vocabulary vocabulary{.program = app.get_name(), .options = long_options_of(app)};
  std::string chosen;
  for (const CLI::App* verb : app.get_subcommands({})) {
    vocabulary.verbs.push_back({verb->get_name(), long_options_of(*verb)});
    if (verb->parsed()) chosen = verb->get_name();
  }
  std::vector<std::string> faults = explain_unknown_words(vocabulary, chosen, app.remaining(true));
  const bool only_extras = dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr;
  if (faults.empty() || !only_extras) faults.emplace_back(error.what());
  return faults;
}

// The words of the command line, the last one first as CLI11 takes them, with the verb in the
// spelling of this command.
std::vector<std::string> words_with_own_verb(const CLI::App& app, int argc,
                                             const char* const* argv) {
  std::vector<std::string> words(argv + std::min(argc, 1), argv + argc), verbs;
  bool list_takes_name = false;
  for (const CLI::App* verb : app.get_subcommands({})) {
    verbs.push_back(verb->get_name());
    if (verbs.back() == "list")
      list_takes_name =
          !verb->get_options([](const CLI::Option* one) { return one->get_positional(); }).empty();
  }
  for (size_t at = 0; at < words.size() && words[at] != "--"; ++at) {
    if (!words[at].starts_with('-')) {
      const bool has_name = at + 1 < words.size() && !words[at + 1].starts_with('-');
      words[at] = own_verb(words[at], verbs, has_name && !list_takes_name);
      break;
    }
    const CLI::Option* const option = app.get_option_no_throw(words[at]);
    if (option != nullptr && option->get_items_expected_min() > 0) ++at;  // its value
  }
  std::reverse(words.begin(), words.end());
  return words;
}

}  // namespace

struct Options::Level {
  CLI::App* app = nullptr;
  CLI::Option* last = nullptr;
  std::deque<std::string> texts;                // what CLI11 fills; stable addresses
  std::vector<std::function<Status()>> checks;  // conversions, then checks
  std::function<int()> run;
  std::unique_ptr<Options> options;  // the handle given out for a verb
};

struct Options::Tree {
  CLI::App app;
  std::string program, chosen;
  bool verb_optional = false;
  std::deque<Level> levels;  // [0]: the program
  std::vector<std::function<std::optional<int>()>> actions;

  Tree(const std::string& summary, const std::string& name) : app(summary, name), program(name) {}
};

Options::Options(std::string program, const std::string& summary)
    : tree_(std::make_shared<Tree>(summary, program)) {
  tree_->app.set_help_flag("-h,--help", "Print this help and exit.");
  tree_->app.set_version_flag(
      "--version", [name = tree_->program] { return version_text(name); },
      "Print the version and exit.");
  tree_->app.fallthrough();
  tree_->app.formatter(std::make_shared<VerbsFirst>());
  tree_->app.get_formatter()->column_width(34);
  tree_->levels.emplace_back().app = &tree_->app;
  level_ = &tree_->levels.front();
}

Options::Options(std::shared_ptr<Tree> tree, Level* level)
    : tree_(std::move(tree)), level_(level) {}

Options::~Options() {
  // Handles of verbs share the tree: the program's own handle breaks the circle.
  if (level_ == &tree_->levels.front()) {
    for (Level& level : tree_->levels) level.options.reset();
  }
}

Options& Options::flag(const std::string& names, bool& into, const std::string& help) {
  level_->last = level_->app->add_flag(names, into, help);
  return *this;
}

Options& Options::text(const std::string& names, const std::string& value, std::string& into,
                       const std::string& help) {
  level_->last = add_named(*level_->app, names, into, help)->type_name(value);
  if (names != "VALUE") level_->last->transform(without_carriage_return);  // that one is data
  level_->checks.push_back([option = level_->last, &into]() -> Status {
    if (option->count() > 0 && into.empty())
      return Error(Code::invalid, fmt::format("{} must not be empty", option->get_name()));
    return {};
  });
  return *this;
}

Options& Options::number(const std::string& names, uint64_t min, uint64_t max,
                         std::optional<uint64_t>& into, const std::string& help) {
  std::string& text = level_->texts.emplace_back();
  level_->last = level_->app->add_option(names, text, help)
                     ->type_name("N")
                     ->transform(without_carriage_return);
  level_->checks.push_back([option = level_->last, &text, &into, min, max]() -> Status {
    if (option->count() == 0) return {};
    auto value = parse_number(text, max);
    if (!value.ok()) return std::move(value).error().with(option->get_name());
    if (*value < min)
      return Error(Code::invalid, fmt::format("{}: {} is too small: at least {}",
                                              option->get_name(), *value, min));
    into = *value;
    return {};
  });
  return *this;
}

Options& Options::size(const std::string& names, std::optional<uint64_t>& into,
                       const std::string& help) {
  return any_size(names, into, help, parse_size);
}

Options& Options::room(const std::string& names, std::optional<uint64_t>& into,
                       const std::string& help) {
  any_size(names, into, help, parse_room);
  return check([this, option = level_->last, &text = level_->texts.back()] {
    if (const auto bytes = parse_number(text, limits::block_bytes - 1); bytes.ok() && *bytes != 0)
      fmt::print(
          stderr,
          "{0}: note: {1} {2} counts bytes, so it is one block of 4 KiB. For GiB, write {2}G\n",
          program(), option->get_name(), text);
    return Status();
  });
}

Options& Options::any_size(const std::string& names, std::optional<uint64_t>& into,
                           const std::string& help, Result<uint64_t> (*parse)(std::string_view)) {
  std::string& text = level_->texts.emplace_back();
  level_->last = level_->app->add_option(names, text, help)->type_name("SIZE");
  level_->checks.push_back([option = level_->last, &text, &into, parse]() -> Status {
    if (option->count() == 0) return {};
    auto value = parse(text);
    if (!value.ok()) return std::move(value).error().with(option->get_name());
    into = *value;
    return {};
  });
  return *this;
}

Options& Options::duration(const std::string& names, std::chrono::microseconds& into,
                           const std::string& help) {
  return any_duration(names, help, [&into](std::chrono::microseconds value) -> Status {
    into = value;
    return {};
  });
}

Options& Options::duration(const std::string& names, std::chrono::milliseconds& into,
                           const std::string& help) {
  return any_duration(names, help, [&into](std::chrono::microseconds value) -> Status {
    into = std::chrono::floor<std::chrono::milliseconds>(value);
    if (into != value) return Error(Code::invalid, "whole milliseconds are wanted");
    return {};
  });
}

Options& Options::any_duration(const std::string& names, const std::string& help,
                               std::function<Status(std::chrono::microseconds)> take) {
  std::string& text = level_->texts.emplace_back();
  level_->last = level_->app->add_option(names, text, help)->type_name("DURATION");
  level_->checks.push_back([option = level_->last, &text, take = std::move(take)]() -> Status {
    if (option->count() == 0) return {};
    const auto value = parse_duration(text);
    Status taken = value.ok() ? take(*value) : Status(value.error());
    if (!taken.ok()) return std::move(taken).error().with(option->get_name());
    return {};
  });
  return *this;
}

Options& Options::choice(const std::string& names, const std::vector<std::string>& words,
                         std::string& into, const std::string& help) {
  level_->last = level_->app->add_option(names, into, help)
                     ->type_name(fmt::format("{}", fmt::join(words, "|")))
                     ->transform(without_carriage_return);
  level_->checks.push_back([option = level_->last, words, &into]() -> Status {
    if (option->count() == 0 || std::find(words.begin(), words.end(), into) != words.end())
      return {};
    return Error(Code::invalid, fmt::format("{}: '{}' is not one of {}{}", option->get_name(), into,
                                            fmt::join(words, ", "), did_you_mean(into, words)));
  });
  return *this;
}

Options& Options::list(const std::string& names, const std::string& value,
                       std::vector<std::string>& into, const std::string& help) {
  level_->last = level_->app->add_option(names, into, help)
                     ->type_name(value)
                     ->transform(without_carriage_return)
                     ->expected(1)
                     ->allow_extra_args(false)  // else the next argument is one of them
                     ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  return *this;
}

Options& Options::argument(const std::string& value, std::string& into, const std::string& help) {
  optional_argument(value, into, help);
  level_->last->required();
  return *this;
}

Options& Options::optional_argument(const std::string& value, std::string& into,
                                    const std::string& help) {
  return text(value, "", into, help);
}

Options& Options::arguments(const std::string& value, std::vector<std::string>& into,
                            const std::string& help) {
  optional_arguments(value, into, help);
  level_->last->required();
  return *this;
}

Options& Options::optional_arguments(const std::string& value, std::vector<std::string>& into,
                                     const std::string& help) {
  level_->last =
      add_named(*level_->app, value, into, help)->type_name("")->transform(without_carriage_return);
  return *this;
}

Options& Options::required() {
  SP_ASSERT(level_->last != nullptr);
  level_->last->required();
  return *this;
}

Options& Options::verb(const std::string& name, const std::string& summary) {
  Level& level = tree_->levels.emplace_back();
  level.app = level_->app->add_subcommand(name, summary);
  level.options.reset(new Options(tree_, &level));
  return *level.options;
}

Options& Options::verb_optional() {
  tree_->verb_optional = true;
  return *this;
}

const std::string& Options::chosen() const { return tree_->chosen; }
const std::string& Options::program() const { return tree_->program; }
std::string Options::help() const { return level_->app->help(); }

Options& Options::check(std::function<Status()> check) {
  level_->checks.push_back(std::move(check));
  return *this;
}

Options& Options::action(std::function<std::optional<int>()> action) {
  tree_->actions.push_back(std::move(action));
  return *this;
}

Options& Options::run(std::function<int()> run) {
  level_->run = std::move(run);
  return *this;
}

// What was asked for and cannot be written was not done.
int Options::execute(int argc, const char* const* argv) {
  const int code = run_chosen(argc, argv);
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return code;
  if (code != exit_done) return code;
  return fail(tree_->program, Error(Code::io, "standard output cannot be written"));
}

int Options::run_chosen(int argc, const char* const* argv) {
  if (const auto code = parse(argc, argv)) return *code;
  for (Level& level : tree_->levels) {
    const bool chosen =
        &level == &tree_->levels.front() ? tree_->chosen.empty() : level.app->parsed();
    if (chosen) return level.run();
  }
  SP_UNREACHABLE();
}

std::optional<int> Options::parse(int argc, const char* const* argv) {
  Tree& tree = *tree_;
  std::string faults;
  Level* verb = nullptr;
  try {
    if (tree.levels.size() > 1) tree.app.require_subcommand(0, 1);
    tree.app.parse(words_with_own_verb(tree.app, argc, argv));
  } catch (const CLI::CallForHelp&) {
    const auto chosen = tree.app.get_subcommands();
    std::fputs((chosen.empty() ? tree.app.help() : chosen.front()->help(tree.program)).c_str(),
               stdout);
    return exit_done;
  } catch (const CLI::CallForVersion& version) {
    std::fputs((std::string(version.what()) + "\n").c_str(), stdout);
    return exit_done;
  } catch (const CLI::ParseError& error) {
    for (const std::string& fault : faults_of_line(tree.app, error))
      faults += fmt::format("{}: {}\n", tree.program, fault);
  }
  for (Level& level : tree.levels) {
    if (&level != &tree.levels.front() && level.app->parsed()) verb = &level;
  }
  if (verb != nullptr) tree.chosen = verb->app->get_name();
  if (faults.empty()) {
    if (tree.levels.size() > 1 && verb == nullptr && !tree.verb_optional) {
      faults = fmt::format("{}: say what to do:", tree.program);
      for (size_t i = 1; i < tree.levels.size(); ++i)
        faults += (i == 1 ? " " : ", ") + tree.levels[i].app->get_name();
      faults += '\n';
    }
    for (Level* level : {&tree.levels.front(), verb}) {
      if (level == nullptr) continue;
      for (auto& check : level->checks) {
        if (const Status status = check(); !status.ok())
          faults += fmt::format("{}: {}\n", tree.program, status.error().message());
      }
    }
  }
  if (!faults.empty()) {
    faults += fmt::format("Try: {}{}{} --help\n", tree.program, verb ? " " : "", tree.chosen);
    std::fputs(with_returns_shown(faults).c_str(), stderr);
    return exit_usage;
  }
  for (auto& action : tree.actions) {
    if (const auto code = action()) return code;
  }
  return std::nullopt;
}

void ClusterOptions::add(Options& options) {
  options.text("--config", "PATH", config,
               "Read this configuration file. Default: $SP_CONFIG, or else /etc/sp/sp.toml.");
  const auto word = std::make_shared<std::string>();
  options.text("--node", "N", *word,
               "Act as the node with this number or name. Default: $SP_NODE, or else the node that "
               "has the name of this host.");
  options.check([this, word]() -> Status {
    if (word->empty()) return {};
    if (word->find_first_not_of("-0123456789") != std::string::npos) {
      const Result<Config> loaded = load();
      const auto named = loaded.ok() ? node_named(*loaded, *word) : loaded.error();
      if (!named.ok())
        return Error(
            Code::invalid,
            fmt::format("--node: '{}' is not a whole number, nor the name of one node of {}", *word,
                        config_path(config)));
      node = named->id;
      return {};
    }
    auto number = parse_number(*word, limits::nodes_max);
    if (!number.ok()) return std::move(number).error().with("--node");
    if (*number == 0) return Error(Code::invalid, "--node: 0 is too small: at least 1");
    node = *number;
    return {};
  });
  options.flag("--show-config", show_config, "Print the effective configuration and exit.");
  options.action([this, &options]() -> std::optional<int> {
    if (!show_config) return std::nullopt;
    const auto loaded = load();
    if (!loaded.ok()) return fail(options.program(), loaded.error());
    std::fputs(cli::show_config(*loaded).c_str(), stdout);
    return exit_done;
  });
}

Result<Config> ClusterOptions::load() const { return load_config(config_path(config)); }
Result<NodeConfig> ClusterOptions::own(const Config& loaded) const {
  return own_node(loaded, static_cast<uint16_t>(node.value_or(0)));
}

}  // namespace sp::cli
