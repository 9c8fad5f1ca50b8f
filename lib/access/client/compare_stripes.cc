#include "access/client/compare_stripes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>

#include "access/client/servers.h"
#include "cluster/map/band_rules.h"
#include "cluster/wire/check_messages.h"

namespace sp::client {

namespace {

class StripeWork final : public Comparing {
 public:
  StripeWork(io::Host& host, member::Member& member, std::shared_ptr<Servers> servers,
             Comparison result, std::function<void()> progress, Callback<void(Comparison)> done)
      : member_(member),
        servers_(std::move(servers)),
        result_(std::move(result)),
        progress_(std::move(progress)),
        done_(std::move(done)),
        turn_(host.reactor) {
    for (const auto& [id, band] : member.map().bands)
      for (size_t position = map::data_columns(band); position < band.columns.size(); ++position)
        todo_.push_back({{id, static_cast<uint8_t>(position)}});
    turn_.arm(io::Duration(0), [this] { more(); });
  }
  ~StripeWork() override { *anchor_ = nullptr; }

 private:
  static constexpr int failures_max = 10;  // in a row
  static constexpr io::Duration rest = std::chrono::milliseconds(200);
  static constexpr size_t columns_in_flight_max = 8;

  struct Task {
    map::Column column;
    stripe::Unit from;
    int failures = 0;
  };
  struct Tally {  // of one column
    uint64_t compared = 0, left_out = 0, differing = 0;
    std::string first;  // difference
  };

  void more() {
    while (!todo_.empty() && in_flight_ < columns_in_flight_max) {
      const Task task = todo_.front();
      todo_.pop_front();
      ask(task);
    }
    if (todo_.empty() && in_flight_ == 0 && later_.empty()) return finish();
    if (turn_.armed() || later_.empty()) return;
    turn_.arm(rest, [this] {
      todo_.insert(todo_.begin(), later_.begin(), later_.end());
      later_.clear();
      more();
    });
  }

  // A column that the map has away is left out, as a copy is that does not act.
  void ask(const Task& task) {
    const map::Band* const band = map::band_of(member_.map(), task.column.band);
    if (band == nullptr || task.column.position >= band->columns.size()) return;
    const DiskId disk = band->columns[task.column.position];
    if (!member_.map().disk_serves(disk)) return;
    wire::Message message;
    message.type = wire::MessageType::check_column;
    message.body = wire::encode(wire::CheckColumn{task.column, disk, task.from});
    ++in_flight_;
    servers_->follow_addresses(member_.map());
    servers_->request(*member_.map().server_of(disk), 0, std::move(message),
                      [anchor = anchor_, task, disk](const Result<wire::Message>& answer) {
                        std::optional<wire::CheckColumnReply> reply;
                        if (answer.ok()) reply = wire::decode<wire::CheckColumnReply>(answer->body);
                        if (*anchor != nullptr) (*anchor)->answered(task, disk, reply);
                      });
  }

  void answered(Task task, DiskId disk, const std::optional<wire::CheckColumnReply>& reply) {
    --in_flight_;
    if (reply && reply->ok && reply->to > task.from) {
      Tally& tally = tallies_[task.column.band][task.column.position % map::parity_columns];
      tally.compared += reply->compared;
      tally.left_out += reply->left_out;
      tally.differing += reply->differing;
      if (reply->differing > 0 && tally.first.empty())
        tally.first = fmt::format("disk {}: {}", disk, reply->text);
      if (reply->to < stripe::behind_all_units) todo_.push_front({task.column, reply->to});
      progress_();
    } else if ((reply && reply->ok) || ++task.failures < failures_max) {
      later_.push_back(task);
    } else {
      const std::string why = reply ? reply->text : "does not answer";
      result_.differences.push_back(
          {task.column.band, fmt::format("disk {}: {}", disk, why), true, true});
    }
    more();
  }

  void finish() {
    for (const auto& [band, both] : tallies_) {
      const auto& [p, q] = both;
      const uint64_t compared = std::min(p.compared, q.compared);
      result_.stripes += compared;
      result_.stripes_left_out +=
          std::max(p.compared + p.left_out, q.compared + q.left_out) - compared;
      std::string what;
      for (const Tally& tally : both) {
        if (tally.differing == 0) continue;
        what += (what.empty() ? "" : "; ") + tally.first;
        if (tally.differing > 1) what += fmt::format(", and {} more", tally.differing - 1);
      }
      if (!what.empty()) result_.differences.push_back({band, what, false, true});
    }
    done_.call_once(std::move(result_));
  }

  member::Member& member_;
  std::shared_ptr<Servers> servers_;
  Comparison result_;
  std::function<void()> progress_;
  Callback<void(Comparison)> done_;
  std::deque<Task> todo_;
  std::vector<Task> later_;
  std::map<SetId, std::array<Tally, map::parity_columns>> tallies_;
  size_t in_flight_ = 0;
  io::Timer turn_;
  std::shared_ptr<StripeWork*> anchor_ = std::make_shared<StripeWork*>(this);
};

}  // namespace

std::unique_ptr<Comparing> compare_stripes(io::Host& host, member::Member& member,
                                           std::shared_ptr<Servers> servers, Comparison result,
                                           std::function<void()> progress,
                                           Callback<void(Comparison)> done) {
  return std::make_unique<StripeWork>(host, member, std::move(servers), std::move(result),
                                      std::move(progress), std::move(done));
}

}  // namespace sp::client
