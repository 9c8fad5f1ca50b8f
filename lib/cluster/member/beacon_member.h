// BeaconMember: the Member that talks to a beacon, see member.h. A state machine around one
// connection at a time.
#pragma once
#include <deque>
#include <map>
#include <optional>

#include "cluster/member/awaited.h"
#include "cluster/member/key_keeper.h"
#include "cluster/member/member.h"
#include "cluster/member/rebuilt_state.h"
#include "cluster/wire/networks.h"

namespace sp::member {

class BeaconMember final : public Member {
 public:
  // With `known`, the map that its service has, it is an onlooker (beacon_member_onlooker.cc).
  BeaconMember(io::Host& host, Options options, Events events, const map::Map* known = nullptr);
  ~BeaconMember() override;

  const map::Map& map() const override { return map_; }
  bool connected() const override { return connection_ && connection_->ready(); }
  io::Instant lease_until() const override { return lease_until_; }
  bool looks_on() const override;
  wire::ClusterTime time() const override;
  std::string waits_for() const override;
  void command(const map::Command& command, Callback<void(Result<uint64_t>)> done) override;
  void confirm(uint64_t index, io::Duration timeout, Callback<void(Status)> done) override;
  void reports(Callback<void(Result<std::vector<ServiceReport>>)> done) override;
  void update_disks(std::vector<map::Disk> disks) override;
  void send(const wire::CopyNote& note) override;

 private:
  struct PendingCommand {
    std::vector<std::byte> command;
    Callback<void(Result<uint64_t>)> done;
    io::Instant deadline;  // of the wait for a connection
    bool sent = false;
    uint64_t index = 0;  // not 0: agreed, waits for the map to get there
  };
  struct PendingConfirm {
    uint64_t index = 0;
    io::Instant deadline;
    Callback<void(Status)> done;
  };
  struct PendingReports {
    std::vector<ServiceReport> have;
    Callback<void(Result<std::vector<ServiceReport>>)> done;
    io::Instant deadline;
    bool sent = false;
  };
  // What a callback of ours holds on to: it may destroy the Member it is called by.
  struct Anchor {
    bool alive = true;
    Events events;
  };
  struct Assembly {  // a map or a delta whose pieces are coming in
    bool full = false;
    uint64_t from_index = 0, index = 0, total = 0;
    std::vector<std::byte> bytes;
  };

  void connect_next();
  void learn_beacon_addresses();
  void connect_failed(const Error& why);
  void try_next();
  void refused(const Error& why);
  void start_connection(std::unique_ptr<io::Socket> socket);
  void on_ready();
  void on_closed(const Error& why);
  void drop_connection(const char* why);
  void fail_sent(const Error& why);
  void arm_tick();
  void tick();
  void expire();
  void send_register();
  Report report();
  void send_lease_request();
  void send_lease_request(Report said);
  void watch_fencing(Awaited awaited);
  void fencing_step();
  // These may run callbacks: afterwards nothing of *this may be touched unless the anchor is alive.
  void on_message(wire::Message message);
  void on_map_piece(const wire::Message& message, bool full);
  void on_map(Bytes bytes, uint64_t index);
  void on_delta(Bytes bytes, uint64_t from_index, uint64_t index);
  void take_map(map::Map map);
  void take_changes(const std::vector<map::Change>& changes, uint64_t index);
  void on_lease_grant(const wire::Message& message);
  void on_refused(const wire::Message& message);
  void take_time(const wire::ClusterTime& time);
  void look_for_removal();
  bool knows_eras(const std::vector<map::Era>& eras) const;
  bool follows_other_past(const map::Map& other);  // false: the connection was dropped
  void leave_other_past();
  void on_command_reply(const wire::Message& message);
  void on_reports_reply(const wire::Message& message);
  void on_copy_note(const wire::Message& message);
  void settle_commands();
  void confirmed(uint64_t index);
  // beacon_member_pauses.cc
  void received(wire::Message message);
  void take_waiting();
  void count_changes(size_t count);
  // beacon_member_host.cc
  void start_as_host();
  void draw_beacon();
  std::vector<io::Address> beacons_by_map() const;  // of other nodes that are not confined
  void learn_all_beacons();
  bool roams() const { return keys_ || is_onlooker_; }  // it may use any beacon
  bool may_use_beacon(const wire::Identity& peer) const;
  void tick_as_host();
  // beacon_member_onlooker.cc
  void tend_onlooker();
  void tick_as_onlooker();
  void follow_onlooker(const std::vector<map::Change>& changes);

  io::Host& host_;
  Log silent_ = Log::nowhere();
  io::Host quiet_host_;  // of connections: what they would warn of is said here, once
  Options options_;
  std::shared_ptr<Anchor> anchor_;
  map::Map map_;
  std::optional<Assembly> assembly_;
  std::deque<wire::Message> waiting_;  // for pause_timer_
  io::Timer pause_timer_{host_.reactor};
  size_t changes_since_pause_ = 0;

  wire::Networks networks_{quiet_host_, options_.key, options_.self};
  const std::vector<io::Address> configured_beacons_ = options_.beacons;
  map::NodeIps own_ips_;  // that options_.beacons was made from
  std::unique_ptr<io::Net::Attempt> attempt_;
  std::unique_ptr<wire::Connection> connection_;
  size_t next_beacon_ = 0;
  io::Duration backoff_;
  bool told_unreachable_ = false;  // logged once per loss
  uint32_t refusals_ = 0;          // handshakes refused in a row
  bool told_refused_ = false;      // logged once, unless whoever waits is told
  bool told_removed_ = false;
  bool told_past_ = false;
  // By id_of_incarnation(). Later changes of a rebuilt state do not make it acceptable.
  std::optional<uint64_t> refused_incarnation_;
  uint64_t beacon_index_ = 0;  // of the newest map that this connection has told of
  io::Timer connect_timer_;
  io::Timer tick_timer_;
  io::Timer fencing_timer_;
  io::Duration fencing_delay_{};
  uint64_t told_index_ = 0;        // of the newest map_changed
  io::Instant loses_answer_next_;  // see on_command_reply
  uint64_t fenced_sent_ = 0;       // fenced_index of the newest report that went out
  uint64_t settled_sent_ = 0;      // its settled_index
  uint64_t fenced_awaited_ = 0, settled_awaited_ = 0;  // others wait for reports up to here
  bool has_new_addresses_ = false;                     // the map may have, and networks_ not yet

  io::Instant lease_until_{INT64_MIN};
  std::deque<int64_t> lease_requests_;  // times of sending, oldest first
  io::Instant heard_;
  wire::ClusterTime time_;  // as it was told then
  io::Instant time_told_;
  uint64_t confirmed_index_ = 0;
  uint64_t last_request_ = 0;
  std::map<uint64_t, PendingCommand> commands_;
  std::map<uint64_t, PendingReports> reports_;
  std::vector<PendingConfirm> confirms_;

  std::optional<KeyKeeper> keys_;  // only a host that is no node has one
  io::Instant reported_, served_;  // the newest request for a lease, and the newest lease
  WritePlaces write_places_;

  bool is_onlooker_ = false;
  io::Instant leased_;  // the newest lease, or the start; of an onlooker: the newest answer
  std::unique_ptr<BeaconMember> onlooker_;
  bool onlooker_is_followed_ = false;  // map_ has all that it has told
};

}  // namespace sp::member
