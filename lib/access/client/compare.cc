#include "access/client/compare.h"

#include <fmt/format.h>

#include <deque>
#include <optional>

#include "access/client/compare_stripes.h"
#include "access/client/servers.h"
#include "cluster/wire/data_messages.h"

namespace sp::client {

namespace {

constexpr int tries_max = 10;
constexpr io::Duration pause = std::chrono::milliseconds(200);
constexpr size_t sets_in_flight_max = 32;

class Work final : public Comparing {
 public:
  Work(io::Host& host, member::Member& member, std::shared_ptr<Servers> servers,
       Callback<void(Comparison)> done, std::function<void()> progress)
      : host_(host),
        member_(member),
        servers_(std::move(servers)),
        done_(std::move(done)),
        progress_(std::move(progress)),
        turn_(host.reactor),
        anchor_(std::make_shared<Work*>(this)) {
    for (const auto& [id, row] : member.map().sets) {
      todo_.push_back({id, 0});
      const auto group = member.map().groups.find(id.group);
      if (group != member.map().groups.end() && row.acting.size() < group->second.copies)
        ++result_.degraded;
    }
    result_.sets = todo_.size();
    turn_.arm(io::Duration(0), [this] { more(); });
  }
  ~Work() override { *anchor_ = nullptr; }

 private:
  struct Task {
    SetId set;
    int tries = 0;
  };
  struct Asked {
    Task task;
    std::vector<DiskId> disks;
    std::vector<std::optional<wire::DigestReply>> replies;
    size_t open = 0;
  };

  void more() {
    if (stripes_) return;
    while (!todo_.empty() && in_flight_ < sets_in_flight_max) {
      const Task task = todo_.front();
      todo_.pop_front();
      ask(task);
    }
    if (todo_.empty() && in_flight_ == 0 && later_.empty()) {
      stripes_ = compare_stripes(host_, member_, servers_, std::move(result_), progress_,
                                 std::move(done_));
      return;
    }
    if (!turn_.armed() && !later_.empty()) {
      turn_.arm(pause, [this] {
        todo_.insert(todo_.end(), later_.begin(), later_.end());
        later_.clear();
        more();
      });
    }
  }

  void ask(const Task& task) {
    const auto row = member_.map().sets.find(task.set);
    if (row == member_.map().sets.end()) return progress_();  // deleted meanwhile
    ++in_flight_;
    auto asked = std::make_shared<Asked>();
    asked->task = task;
    asked->disks = row->second.acting;
    asked->replies.resize(asked->disks.size());
    asked->open = asked->disks.size();
    servers_->follow_addresses(member_.map());
    for (size_t i = 0; i < asked->disks.size(); ++i) ask_part(asked, i, {});
  }

  // A whole copy takes longer than a request may.
  void ask_part(const std::shared_ptr<Asked>& asked, size_t copy, ObjectId after) {
    const map::Service* const server = member_.map().server_of(asked->disks[copy]);
    if (server == nullptr) {
      asked->replies[copy].reset();
      return copy_ended(*asked);
    }
    const wire::DigestPart part{asked->task.set, asked->disks[copy], after};
    servers_->request(*server, 0,
                      {.type = wire::MessageType::digest_part, .body = wire::encode(part)},
                      [anchor = anchor_, asked, copy](const Result<wire::Message>& reply) {
                        if (*anchor != nullptr) (*anchor)->part_answered(asked, copy, reply);
                      });
  }

  void part_answered(const std::shared_ptr<Asked>& asked, size_t copy,
                     const Result<wire::Message>& message) {
    std::optional<wire::DigestReply>& sum = asked->replies[copy];
    auto reply = message.ok() ? wire::decode<wire::DigestPartReply>(message->body) : std::nullopt;
    if (!reply) {
      sum.reset();
      return copy_ended(*asked);
    }
    if (sum) {
      reply->part.hash += sum->hash;
      reply->part.blocks += sum->blocks;
    }
    sum = std::move(reply->part);
    if (!sum->ok || reply->last) return copy_ended(*asked);
    progress_();
    ask_part(asked, copy, reply->next);
  }

  void copy_ended(Asked& asked) {
    if (--asked.open == 0) answered(asked);
  }

  void answered(const Asked& asked) {
    --in_flight_;
    std::string what;
    bool all = true, same = true;
    const wire::DigestReply* first = nullptr;
    for (size_t i = 0; i < asked.replies.size(); ++i) {
      const auto& reply = asked.replies[i];
      const bool good = reply && reply->ok;
      all = all && good;
      if (good && first == nullptr) first = &*reply;
      same = same && (!good || (first->hash == reply->hash && first->blocks == reply->blocks));
      what +=
          fmt::format("{}disk {}: {}", i == 0 ? "" : ", ", asked.disks[i],
                      good    ? fmt::format("{} blocks, digest {:016x}", reply->blocks, reply->hash)
                      : reply ? reply->text
                              : "does not answer");
    }
    if (all && same) {
      result_.copies += asked.disks.size();
      result_.blocks += first->blocks;
      progress_();
    } else if (asked.task.tries + 1 < tries_max) {
      later_.push_back({asked.task.set, asked.task.tries + 1});
    } else {
      result_.differences.push_back({asked.task.set, std::move(what), same});
      progress_();
    }
    more();
  }

  io::Host& host_;
  member::Member& member_;
  std::shared_ptr<Servers> servers_;
  Callback<void(Comparison)> done_;
  std::function<void()> progress_;
  std::unique_ptr<Comparing> stripes_;
  Comparison result_;
  std::deque<Task> todo_;
  std::vector<Task> later_;
  size_t in_flight_ = 0;
  io::Timer turn_;
  std::shared_ptr<Work*> anchor_;
};

}  // namespace

std::unique_ptr<Comparing> Comparing::start(io::Host& host, member::Member& member,
                                            std::shared_ptr<Servers> servers,
                                            Callback<void(Comparison)> done,
                                            std::function<void()> progress) {
  return std::make_unique<Work>(host, member, std::move(servers), std::move(done),
                                std::move(progress));
}

}  // namespace sp::client
