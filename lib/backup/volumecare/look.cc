#include "backup/volumecare/look.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <set>

#include "api/fields.h"
#include "backup/volumecare/whereabouts.h"

namespace sp::keeper {

namespace {

std::vector<care::Row> rows_of(const api::Value& list) {
  std::vector<care::Row> rows;
  rows.reserve(list.elements().size());
  for (const api::Value& row : list.elements()) rows.push_back(care::row_of(row));
  return rows;
}

uint64_t version_of(const api::Value& bucket) {
  return static_cast<uint64_t>(bucket["version"].integer_or_zero());
}

class Looking : public std::enable_shared_from_this<Looking> {
 public:
  Looking(Line& line, std::optional<care::Config> config, std::function<void(Result<View>)> done)
      : line_(line), config_(std::move(config)), done_(std::move(done)) {}

  // Snapshots come before volumes: an entity that is made meanwhile does not look as if it were
  // gone.
  void from(size_t index) {
    using Take = Status (Looking::*)(const api::Value&);
    const std::pair<Call, Take> steps[] = {
        {get(std::string("KV/List/") + care::config_bucket), &Looking::take_config},
        {get(std::string("KV/List/") + api::sites_bucket), &Looking::take_sites},
        {get("SpStatus"), &Looking::take_status},
        {get("SnapshotsList", care::row_members()), &Looking::take_snapshots},
        {get("VolumesList", care::row_members()), &Looking::take_volumes},
        {get("SpAttachmentsList"), &Looking::take_attachments},
        {get("SpVolumesMoving"), &Looking::take_moves}};  // only in a system
    if (index == std::size(steps) - (members_.empty() ? 1 : 0)) return look_elsewhere();
    line_.ask(steps[index].first, [this, self = shared_from_this(), index,
                                   take = steps[index].second](Result<api::Value> answer) {
      if (!answer.ok() && answer.error().code() == Code::not_found) answer = api::Value();
      if (!answer.ok()) return done_(std::move(answer).error());
      if (Status taken = (this->*take)(*answer); !taken.ok())
        return done_(std::move(taken).error());
      from(index + 1);
    });
  }

 private:
  // Points can be in another member than their volume.
  void look_elsewhere() {
    seek_next(std::make_shared<Whereabouts>(view_.estate, view_.now, members_));
  }

  void seek_next(const std::shared_ptr<Whereabouts>& search) {
    const auto self = shared_from_this();
    if (const std::optional<Call> question = search->question()) {
      return line_.ask(*question, [this, self, search](const Result<api::Value>& answer) {
        search->take(answer);
        seek_next(search);
      });
    }
    if (!search->has_asked()) return finish(*search);
    line_.ask(get("SpStatus"), [this, self, search](Result<api::Value> status) {
      if (!status.ok()) return done_(std::move(status).error());
      members_ = members_in(*status);
      finish(*search);
    });
  }

  void finish(Whereabouts& search) {
    search.conclude(members_);
    done_(std::move(view_));
  }

  Status take_config(const api::Value& bucket) {
    view_.versions[care::config_bucket] = version_of(bucket);
    const std::string text = bucket["pairs"][care::config_key].text_or_empty();
    view_.configured = config_ || !text.empty();
    if (config_ || text.empty()) return {};
    auto config = care::parse_config(text, "config");
    if (!config.ok())
      return std::move(config).error().with("mend the stored policies by 'sp-vcctl config edit'");
    config_ = std::move(config).value();
    return {};
  }

  // A site with a fault ends nobody's protection here; its points stay.
  Status take_sites(const api::Value& bucket) {
    view_.versions[api::sites_bucket] = version_of(bucket);
    for (const auto& [name, text] : bucket["pairs"].members())
      if (auto site = api::parse_site(name, text.text_or_empty(), name); site.ok())
        view_.sites.emplace(name, std::move(site).value());
    return {};
  }

  Status take_status(const api::Value& status) {
    const api::Value& cluster = status["cluster"];
    members_ = members_in(status);
    view_.now.cluster_s = cluster["time"].integer_or_zero();
    view_.now.due_s = cluster["dueTime"].integer_or_zero();
    const std::string digits = cluster["id"].text_or_empty();
    ClusterId id = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), id, 16);
    view_.location = api::location_id(id);
    return {};
  }

  Status take_snapshots(const api::Value& list) {
    snapshots_ = rows_of(list);
    return {};
  }

  Status take_volumes(const api::Value& list) {
    view_.estate =
        care::estate_of(config_.value_or(care::Config()), rows_of(list), std::move(snapshots_));
    for (const auto& [name, site] : view_.sites)
      view_.estate.delays_s[name] = site.min_delete_delay_s;
    return {};
  }

  Status take_attachments(const api::Value& list) {
    for (const api::Value& row : list.elements())
      if (row["state"].text_or_empty() != "gone")
        view_.estate.attached.insert(row["globalId"].text_or_empty());
    view_.now.host_s = line_.wall_ms() / 1000;
    return {};
  }

  Status take_moves(const api::Value& list) {
    for (const api::Value& row : list.elements())
      for (const api::Value& id : row["needs"].elements())
        view_.estate.needed_by_moves.insert(id.text_or_empty());
    return {};
  }

  Line& line_;
  std::optional<care::Config> config_;
  std::function<void(Result<View>)> done_;
  View view_;
  std::vector<care::Row> snapshots_;
  std::set<std::string> members_;
};

}  // namespace

void look(Line& line, std::optional<care::Config> config, std::function<void(Result<View>)> done) {
  std::make_shared<Looking>(line, std::move(config), std::move(done))->from(0);
}

}  // namespace sp::keeper
