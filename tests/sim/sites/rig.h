// One simulated cluster that is both sites: it sends to "rome", and receives from "berlin". Sender
// and receiver are processes of their own, with a link between them that is slow and can break. The
// rig knows what each block of each snapshot has to hold.
#pragma once
#include <doctest/doctest.h>

#include "backup/sites/run.h"
#include "backup/sites/server.h"
#include "sim/cluster/cluster.h"

namespace sp::sites::test {

constexpr uint64_t block = limits::block_bytes;
using Content = std::vector<uint8_t>;  // the byte that fills each block

class Rig {
 public:
  struct Wire;
  struct Process {
    io::SimHost* host = nullptr;
    uint8_t instance = 0;
    std::unique_ptr<api::AsyncClient> client;
    std::unique_ptr<Home> home;
  };

  explicit Rig(uint64_t seed = 1);
  ~Rig();

  // As administrators and guests.
  Status call(const std::string& path, const std::string& json = "");
  void set_site(const std::string& name, const std::string& lines);
  void create(const std::string& volume, uint64_t blocks, const char* template_name = "work");
  void write(const std::string& volume, uint64_t first, uint64_t count,
             uint8_t value);  // 0: discard
  void resize(const std::string& volume, uint64_t blocks);
  // A point that is `age_s` old; the names of its snapshots are VOLUME@ and what this returns.
  std::string take(const std::string& entity, const std::vector<std::string>& volumes,
                   int age_s = 0);
  void remove(const std::string& snapshot);
  void retain();  // deletes all that retention could: what is neither newest nor a base

  // A new session, in the place of the last one. Its link breaks after so many bytes of the caller.
  Status connect(uint64_t breaks_after = UINT64_MAX);
  void start(RunOptions options = {});
  Report finish();
  Report run(uint64_t breaks_after = UINT64_MAX);
  void kill(Process& process);
  void hang_up();

  const map::Map& map() { return looker.home->map(); }
  const map::Volume* find(const std::string& name) { return map().find_volume(name); }
  size_t landings();
  // All that has arrived with a name is of a whole point, and holds what it has to.
  void check_arrived();
  void settle() { cluster.world.run_for(std::chrono::milliseconds(200)); }

  template <class T>
  T wait(Task<T> task) {
    REQUIRE(cluster.world.run_until([&] { return task.is_done(); }, std::chrono::minutes(10)));
    return task.take();
  }

  sim::Cluster cluster;
  Process sender, receiver, looker;
  std::optional<Server> server;
  std::optional<Caller> caller;
  Task<Report> running;
  // Made just before the next change that the receiver asks of its cluster.
  std::optional<sim::Management::Call> overtaking;

 private:
  void join(Process& process);
  std::unique_ptr<Attached> attach(const std::string& name, map::Rights rights);

  std::map<std::string, Content> contents_;  // by name
  std::set<VolumeId> checked_;
  uint32_t points_ = 0;
};

}  // namespace sp::sites::test
