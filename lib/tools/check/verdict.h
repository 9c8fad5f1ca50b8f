// Verdict: what a check has found, and its texts: for Icinga and other monitors that run plugins,
// for programs, for mail. Pure; plain values.
//
// Texts hold names that users chose. In a plugin's output they never begin a line or performance
// data; in a mail they never begin a header.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "tools/cli/output.h"

namespace sp::check {

// Rising. `call` is CRITICAL [SC]: somebody is to be called.
enum class Level : uint8_t { ok, unknown, warning, critical, call };
constexpr int exit_unknown = 3;

struct Item {
  Level level = Level::ok;  // ok: a note
  std::string code;         // a section of sp-recovery(7), or an alarm of sp-alarms(7)
  std::string text;
};

struct Figure {
  std::string label;
  int64_t value = 0;
  std::string unit{}, warning{}, critical{}, max{};  // as in performance data; empty: none
};

struct Verdict {
  std::string well;    // the summary when nothing is wrong
  std::string unwell;  // the summary otherwise; empty: the worst item
  std::vector<Item> items;
  std::vector<Figure> figures;

  void add(Level level, std::string code, std::string text);
  Level level() const;
  std::string summary() const;
  int exit_code() const;  // 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN
  // The same while the same kinds of things are wrong, whatever the numbers in their texts.
  std::string kind() const;
};

Verdict verdict_of(Level level, std::string code, std::string text);

std::string text_of(const Verdict& verdict, const cli::OutputOptions& output);
// With headers. `where`: what was checked, and on which host.
std::string mail_of(const Verdict& verdict, const std::string& to, const std::string& where);

}  // namespace sp::check
