// Fuzz target of the SCSI device server: the input is what two hosts do. A step is one byte: bit 0
// the host; bits 1 to 3 the deed; bit 4: all that is open ends first; bit 5: LUN 1; bit 6: data-out
// is filled up with zeros to what the CDB calls for. A command goes on with 16 bytes of CDB, two of
// length (little-endian), and that much data-out. Each task that is not aborted has to be answered,
// once and in a later turn, and the volume that no host may use stays untouched.
#include <set>

#include "unit/access/scsi/shelf.h"

namespace {

using namespace sp;
using namespace sp::scsi;

struct Session {
  test::Shelf& shelf;
  std::string name;
  std::set<Unit::Task> open;
  std::vector<Unit::Task> tasks;
  size_t aborts = 0;  // that are not over
  std::unique_ptr<Unit> unit;

  void log_in() {
    open.clear();
    aborts = 0;
    unit = std::make_unique<Unit>(shelf.host, shelf.view, test::Shelf::nexus(name, 1), [] {});
    unit->execute({}, {}, [](const Reply&) {});  // takes the unit attention
  }
  Unit::Over over() {
    ++aborts;
    return [this](bool) { --aborts; };
  }
  void command(uint8_t step, Reader& input) {
    Command command{.lun = (step & 0x20) != 0 ? 1u : 0u, .offered_bytes = transfer_bytes_max};
    for (uint8_t& byte : command.cdb) byte = input.number<uint8_t>();
    const size_t length = input.number<uint16_t>();
    const Bytes given = input.raw(std::min(length, input.rest().size()));
    command.offered_bytes =
        (step & 0x40) != 0 ? unit->data_out_bytes(command) : static_cast<uint32_t>(given.size());
    const size_t size = unit->data_out_bytes(command);
    SP_ASSERT(size <= command.offered_bytes);
    const Buffer data = size == 0 ? Buffer() : Buffer::zeroed(size);
    std::ranges::copy(given.first(std::min(size, given.size())), data.data());
    const auto done = [this, index = tasks.size()](const Reply& reply) {
      SP_ASSERT(index < tasks.size() && open.erase(tasks[index]) == 1);
      SP_ASSERT((reply.status == check_condition) == (reply.sense_size != 0));
      SP_ASSERT(!reply.data || (reply.status == good && reply.wanted_bytes == reply.data.size()));
      SP_ASSERT(reply.wanted_bytes <= transfer_bytes_max);
    };
    tasks.push_back(unit->execute(command, data, done));
    open.insert(tasks.back());
  }
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr int steps_max = 64;
  test::Shelf shelf(4 << 20);
  shelf.memory[4]->hold(true);
  std::array<Session, 2> sessions{Session{shelf, "iqn.a"}, Session{shelf, "iqn.b"}};
  for (Session& session : sessions) session.log_in();
  Reader input(std::as_bytes(std::span(data, size)));
  for (int steps = 0; steps < steps_max && !input.rest().empty(); ++steps) {
    const auto step = input.number<uint8_t>();
    Session& session = sessions[step & 1];
    if ((step & 0x10) != 0) shelf.settle();
    switch (step >> 1 & 7) {
      case 1: shelf.world.step(); break;
      case 2:
        if (session.open.empty()) break;
        session.unit->abort(*session.open.begin(), session.over());
        session.open.erase(session.open.begin());
        break;
      case 3:
        session.open.clear();
        session.unit->abort_all(session.over());
        break;
      case 4:
        session.open.clear();
        session.unit->reset(session.over());
        break;
      case 5: session.log_in(); break;
      case 6:
        if (auto& hosts = shelf.exported(2).hosts; hosts.erase(session.name) == 0)
          hosts.insert(session.name);
        for (const Session& each : sessions) SP_ASSERT(each.unit->view_changed());
        break;
      default: session.command(step, input);
    }
  }
  shelf.settle();
  for (const Session& session : sessions) SP_ASSERT(session.open.empty() && session.aborts == 0);
  SP_ASSERT(shelf.memory[4]->operations_waiting() == 0);
  return 0;
}
