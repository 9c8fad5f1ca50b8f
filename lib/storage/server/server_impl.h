// ServerImpl: the parts of a Server put together. For the server*.cc files only.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "cluster/meter/tenant_account.h"
#include "platform/base/checksum.h"
#include "platform/base/flat_map.h"
#include "storage/disk/journal_disk.h"
#include "storage/serve/admission.h"
#include "storage/serve/context.h"
#include "storage/serve/copy_reads.h"
#include "storage/serve/copy_watch.h"
#include "storage/serve/detours.h"
#include "storage/serve/disk_guard.h"
#include "storage/serve/primary.h"
#include "storage/serve/small_requests.h"
#include "storage/serve/strangers.h"
#include "storage/server/server.h"
#include "storage/upkeep/coder.h"
#include "storage/upkeep/demoter.h"
#include "storage/upkeep/encrypter.h"
#include "storage/upkeep/former_copies.h"
#include "storage/upkeep/gatherer.h"
#include "storage/upkeep/journal_guard.h"
#include "storage/upkeep/keeper.h"
#include "storage/upkeep/table_restorer.h"

namespace sp::server {

using namespace serve;  // NOLINT(google-build-using-namespace)

class ServerImpl final : public Server {
 public:
  ServerImpl(io::Host& host, ServerOptions options, member::Member& member);
  ~ServerImpl() override;
  Status listen();
  void open_disks();
  Context& context() { return context_; }  // for tests that speak as this server
  const upkeep::Coder& coder() const { return coder_; }

  void map_changed(const std::vector<map::Change>& changes) override;
  member::Report make_report() override;
  void describe(meter::Snapshot& snapshot) override;
  io::Address address() const override { return context_.links.address(); }
  bool all_opened() const override { return opening_ == 0 && candidates_.empty(); }
  std::vector<DiskId> disks() const override;
  const Counters& counters() const override { return context_.counters; }
  store::Store* store(DiskId disk) override;
  disk::JournalDisk* journal(DiskId disk) override;
  void each_served(const std::function<void(SetId)>& visit) const override;
  std::string open_work() const override;
  void digest(DiskId disk, SetId set, Callback<void(wire::DigestReply)> done) override;
  void save_indexes(Callback<void(Status)> done) override;

 private:
  // server_disks.cc
  void open_path(const std::string& path, bool waits);
  void retry_paths();
  void opened(const std::string& path, Result<OpenedDisk> disk);
  void take_in(const std::string& path, OpenedDisk disk);
  struct BrokenDisk {
    std::string why, path;
    bool telling = false;  // the cluster
  };
  std::string why_useless(const Error& error, DiskId id, const std::string& path) const;
  void tell_broken(DiskId id, BrokenDisk& disk);
  void register_disks();
  void check_disks();
  bool failure_known(const LocalDisk& disk) const;  // the map says so
  void tell_failure(LocalDisk& disk);
  void sweep();  // removes what the map does not want here any more
  void sweep_sets(LocalDisk& disk);
  void remove_set(LocalDisk& disk, SetId set);
  void sweep_volumes(LocalDisk& disk, const std::vector<VolumeId>& deleted);
  void remove_if_deleted(LocalDisk& disk, VolumeId volume);
  void retry_removals();
  // server_candidates.cc
  static DiskIdentity identity_of(const std::string& path, const OpenedDisk& disk);
  void refuse_disk(wire::Stranger stranger);
  void take_candidates();
  void report_strangers(member::Report& report);
  // server_damaged.cc
  void open_device(const std::string& path, bool reads_whole_table,
                   std::function<void(Result<OpenedDisk>)> done);
  void take_damaged(const std::string& path, OpenedDisk disk);
  struct DamagedDisk;
  void care_for_damaged();
  bool repair(const std::string& path, DamagedDisk& disk);  // true: it is to be opened again
  std::string why_damaged(const std::string& path, const DamagedDisk& disk) const;
  void gather();
  void answer_inspection(const wire::InspectCopy& request,
                         const Exchange::Answer<wire::InspectCopy>& reply);
  // server_care.cc
  void open_anew(DiskId id, const DiskGuard::Opened& done);
  static bool is_at_rest(const std::shared_ptr<LocalDisk>& disk);
  void care_for_disks();
  void keep_state();  // in the copies on the disks
  void report_care(member::Report& report) const;
  // server_encryption.cc
  void note_locked(const std::string& path, const OpenedDisk& disk);
  void care_for_encryption();
  // server_journals.cc
  bool is_journal_given_up(DamagedDisk& disk);
  void set_journal(const Links::Peer& from, const wire::Message& message);
  void suspend_journals(const std::function<void(Status)>& done);
  // server_sets.cc
  struct Concerns;
  void note_concern(const map::Change& change, Concerns& concerns);
  void update_peers();
  void update_peer(ServiceId server);
  ServiceId note_server_of(DiskId disk, ServiceId server);
  bool update_own_disks();
  void update_all_sets();
  void update_held_sets();
  void update_led_sets();
  void update_group(GroupId group);
  void check_sets_by_scan() const;
  void store_epoch(const map::DiskSet& row);
  void note_compared(const map::DiskSet& row);
  void update_set(SetId set);
  upkeep::SetWork* work_of(SetId set);
  void report_coding(member::Report& report);
  void fence(const std::vector<map::Change>& changes);
  Fences& fences_of(SetId set);
  void settle_fences(const wire::Decided& told);
  uint64_t settled_index();
  wire::MergedReport merged();
  // server_figures.cc
  wire::RequestNews open_requests() const;
  // server_dispatch.cc
  void handle(const Links::Peer& from, wire::Message message);
  void handle_client(const Links::Peer& from, wire::Message message);
  void note_size(const ClientRequest& request);
  void serve_client(ClientRequest&& request);
  void answer_digest(const Links::Peer& from, const wire::Message& message);
  void answer_absent(const Links::Peer& from, const wire::Message& message);
  void answer_charge(const Links::Peer& from, const wire::Message& message);
  void answer_check(const Links::Peer& from, const wire::Message& message);
  void answer_usage(const Links::Peer& from, const wire::Message& message);
  void admit_snapshot_question(const Links::Peer& from, const wire::Message& message);
  void start_disk_work(const Links::Peer& from, const wire::Message& message);
  void answer_statistics(const Links::Peer& from, uint64_t request);
  void answer_logs(const Links::Peer& from, const wire::Message& message);
  void handle_copy(const Links::Peer& from, wire::Message message);
  void refuse_other_disk(uint64_t link, uint64_t request, const LocalDisk& disk);
  void refuse(const ClientRequest& request);
  void prepare(uint64_t link, const wire::Message& message);
  // server_direct.cc
  void take_early(const Links::Peer& from, const wire::DirectWrite& request,
                  const wire::Message& message);
  void open_grant(const Links::Peer& from, const wire::Message& message);
  void link_closed(uint64_t link, const Error& why);
  template <class T>
  void answer(uint64_t link, uint64_t request, wire::MessageType type, const T& body,
              Buffer data = {});
  void tick();
  void bound_discards(LocalDisk& disk);
  void report_lost(const LocalDisk& disk, member::Report& report) const;

  io::Host& host_;
  ServerOptions options_;
  Admission admission_;  // outlives all requests
  // Outlived by nothing that stores call back into: pools and primaries go after the disks.
  std::map<SetId, Operations> operations_;  // that leaderships have left to the next one here
  Context context_;
  DiskGuard guard_;
  upkeep::JournalGuard journal_guard_{context_};
  serve::CopyWatch copy_watch_{context_};
  Detours detours_;
  upkeep::Coder coder_;
  upkeep::Keeper keeper_{context_, coder_.pace().moves};
  upkeep::FormerCopies former_copies_{
      context_, [this](LocalDisk& disk, SetId set) { remove_set(disk, set); }};
  std::map<SetId, std::shared_ptr<Primary>> primaries_;
  CopyReads copy_reads_{context_, primaries_};
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  uint32_t opening_ = 0;
  io::Instant opened_at_;  // when opening began
  struct Candidate {
    DiskIdentity identity;
    OpenedDisk disk;
    io::Instant since;
  };
  std::map<std::string, Candidate> candidates_;  // by path: opened, and not used yet
  struct DamagedDisk {
    DiskIdentity identity;
    std::unique_ptr<upkeep::TableRestorer> restorer{};  // null: more than table pages is lost
    std::unique_ptr<upkeep::Demoter> demoter{};
    std::unique_ptr<store::Store> store{};  // null: the disk is being opened again
    io::Instant demotes_at{};
    std::shared_ptr<const io::DiskCounts> counts{};
    disk::CipherDisk* device = nullptr;    // the store owns it
    disk::JournalDisk* journal = nullptr;  // likewise; null unless it was opened without its own
  };
  std::map<std::string, upkeep::Demoter::Past> damage_pasts_;
  std::map<std::string, DamagedDisk> damaged_;  // by path
  std::map<std::string, uint32_t> restorations_;
  std::set<std::string> beyond_restoring_;  // paths that are opened with Tolerance::all
  std::set<std::string> repaired_;          // and not yet counted as an error
  std::map<SetId, upkeep::Gatherer> gatherers_;
  std::map<std::string, wire::Stranger> strangers_;
  std::map<DiskId, io::Instant> doubted_since_;  // that the cluster has as another one
  std::map<DiskId, BrokenDisk> broken_;          // could not be opened
  std::map<std::string, io::Instant> retry_at_;  // by path, of locked and of missing disks
  std::set<std::string> encrypted_paths_;        // as they were opened
  std::map<DiskId, std::unique_ptr<upkeep::Encrypter>> encrypters_;
  bool is_stopping_ = false;
  uint32_t journals_suspending_ = 0;
  SmallRequests small_requests_;
  std::map<std::string, meter::TenantAccount> accounts_;  // by tenant
  uint64_t fenced_index_ = 0, settled_index_ = 0;
  std::map<std::pair<VolumeId, ClientId>, std::pair<uint32_t, bool>>
      attachments_;               // as last seen: generation, and whether losing it fences
  uint32_t generation_seen_ = 0;  // newest attachment generation given out, by the last map
  struct SetHash {
    size_t operator()(SetId set) const { return mix64(set.packed()); }
  };
  FlatMap<SetId, std::shared_ptr<Fences>, SetHash> fences_;
  uint32_t ticks_ = 0;
  SetId ticked_first_;
  std::set<std::pair<DiskId, VolumeId>> removing_volumes_;
  std::set<std::pair<DiskId, VolumeId>> held_removals_;  // wait for the copy of the state
  std::vector<VolumeId> deleted_;                        // volumes and layers, since the last sweep
  std::set<SetId> led_;                                  // whose primary the map has here
  std::set<SetId> held_;                                 // of which the map has a copy here
  // As of the last map, to tell which changes concern all sets.
  map::Cluster cluster_seen_;
  std::map<DiskId, ServiceId> servers_seen_;
  std::map<ServiceId, uint32_t> disk_counts_;  // of the other servers that have a disk
  std::map<GroupId, uint8_t> min_copies_seen_;
  std::set<DiskId> own_disks_;  // that the map has at this server
  std::set<std::pair<DiskId, SetId>> removing_sets_;
  io::Timer tick_timer_;
};

}  // namespace sp::server
