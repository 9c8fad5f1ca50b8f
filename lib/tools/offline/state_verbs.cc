#include "tools/offline/state_verbs.h"

#include <fmt/format.h>

#include "rescue/rebuild/items.h"
#include "tools/cli/exit_code.h"
#include "tools/offline/rescue_places.h"

namespace sp {

namespace {

constexpr const char* program = "sp-state";

// Of the running cluster, from its management.
Result<rescue::Evidence> state_of_cluster(cli::Remote& remote) {
  SP_TRY(const auto answer, remote.get("SpStateSave"));
  const std::string hex = answer["state"].text_or_empty();
  std::vector<std::byte> bytes(hex.size() / 2);
  auto state = from_hex(hex, bytes) ? map::decode_map(bytes) : std::nullopt;
  if (!state)
    return Error(Code::invalid,
                 "management has sent a state that this version does not know; use the programs of "
                 "the newest node");
  rescue::Evidence evidence;
  rescue::Source& source = evidence.sources.emplace_back();
  source.path = "management";
  source.cluster = state->cluster.id;
  source.mark = mark_of(*state);
  source.written_ms = now_ms();
  evidence.state = std::move(state);
  return evidence;
}

Result<map::Map> state_in(const std::string& path, const disk::Keyring& keys) {
  SP_TRY(auto evidence, evidence_of(program, {path}, keys));
  if (evidence.state) return std::move(*evidence.state);
  return Error(Code::not_found, path + " has no copy of the agreed state");
}

}  // namespace

int save_state(cli::Remote& remote, const StateWork& work) {
  auto evidence =
      work.from.empty() ? state_of_cluster(remote) : evidence_of(program, work.from, work.keys);
  if (!evidence.ok()) return remote.failed(evidence.error());
  const std::string path = work.file.empty() ? "-" : work.file;
  const Status written =
      write_state_file(path, work.overwrite, {std::move(evidence).value(), now_ms(), 0, 0});
  return written.ok() ? int(cli::exit_done) : cli::fail(program, written.error());
}

int show_state(const cli::Remote& remote, const StateWork& work) {
  const auto state = state_in(work.file, work.keys);
  if (!state.ok()) return cli::fail(program, state.error());
  cli::Table table(
      {{"kind", "KIND"}, {"id", "ID"}, {"name", "NAME"}, {"size", "SIZE"}, {"detail", "DETAIL"}});
  table.add({std::string("date"), uint64_t{0}, rescue::date_text(rescue::date_of(*state)),
             cli::Bytes64{0}, std::string("of the newest thing in it that has one")});
  for (const rescue::Item& item : rescue::items_of(*state))
    table.add({item.kind, item.id, item.name, cli::Bytes64{item.size_bytes}, item.detail});
  table.print(remote.output);
  return cli::exit_done;
}

int compare_states(const cli::Remote& remote, const StateWork& work) {
  const auto first = state_in(work.file, work.keys), second = state_in(work.second, work.keys);
  if (!first.ok()) return cli::fail(program, first.error());
  if (!second.ok()) return cli::fail(program, second.error());
  cli::Table table({{"change", "CHANGE"},
                    {"kind", "KIND"},
                    {"id", "ID"},
                    {"name", "NAME"},
                    {"size", "SIZE"},
                    {"detail", "DETAIL"},
                    {"before", "BEFORE"}});
  for (const rescue::Difference& found : rescue::differences(*first, *second))
    table.add({found.change, found.item.kind, found.item.id, found.item.name,
               cli::Bytes64{found.item.size_bytes}, found.item.detail, found.before});
  table.print(remote.output);
  return cli::exit_done;
}

}  // namespace sp
