#include "backup/stores/damage_record.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/store_config.h"

namespace sp::stores {

namespace {

constexpr size_t record_lines_max = 20;

bool tells_loss(const std::string& line) { return line.ends_with("(lost)"); }

Task<Result<Names>> read_lines(sites::Home& home, std::string store) {
  SP_AWAIT(sites::Pairs states, home.read_bucket(care::store_state_bucket));
  co_return care::parse_store_state(states[care::store_state_key(store, "damage")]).lines;
}

Task<Status> change_lines(sites::Home& home, std::string store,
                          std::function<void(Names&)> change) {
  SP_AWAIT(const Names before, read_lines(home, store));
  care::StoreState state{.time_s = home.now_s(), .lines = before};
  change(state.lines);
  state.lines.resize(std::min(state.lines.size(), record_lines_max));
  if (state.lines == before) co_return {};
  const sites::Pairs record{{care::store_state_key(store, "damage"), api::encode(state)}};
  SP_AWAIT_RETURN(home.write_bucket(care::store_state_bucket, record));
}

}  // namespace

// A point that has come from another member has the tags of that member's store.
bool is_lost(const LocalPoint& local, const sites::Home& home, const std::string& store,
             const Catalogue& catalogue) {
  return local.point.is_at(store) && local.identities.front().starts_with(home.id() + ".") &&
         !catalogue.has_key(local.key);
}

Task<Status> record_loss(sites::Home& home, std::string store, LocalPoint local) {
  const std::string line = fmt::format("{} {} (lost)", local.point.entity, local.point.slot);
  SP_AWAIT_CHECK(change_lines(home, store, [&line](Names& lines) {
    std::erase(lines, line);
    lines.insert(lines.begin(), line);
  }));
  SP_AWAIT_RETURN(tag_as_sent(home, local.point, store, ""));
}

Task<Result<Names>> recorded_losses(sites::Home& home, std::string store) {
  SP_AWAIT(Names lines, read_lines(home, std::move(store)));
  std::erase_if(lines, std::not_fn(tells_loss));
  co_return lines;
}

Task<Status> accept_losses(sites::Home& home, std::string store) {
  return change_lines(home, std::move(store),
                      [](Names& lines) { std::erase_if(lines, tells_loss); });
}

Task<Status> record_damage(sites::Home& home, std::string store, Index& index,
                           std::map<std::string, bool> found) {
  return change_lines(home, std::move(store), [&index, found = std::move(found)](Names& lines) {
    const Names before = lines;
    std::erase_if(lines, std::not_fn(tells_loss));
    for (const auto& [id, entry] : index.entries()) {
      std::string line = fmt::format("{} {} ({})", entry.name.entity, entry.name.slot, id);
      if (found.contains(id) ? found.at(id)
                             : index.is_damaged(id) || std::ranges::count(before, line) != 0)
        lines.push_back(std::move(line));
    }
  });
}

}  // namespace sp::stores
