// Volumes that become smaller: what was behind their end is given back before anything else is made
// of them.
#include "cluster/map/trim.h"

#include "unit/consensus/state/world.h"

namespace sp::state::test {

using namespace sp::map;

namespace {

struct Trims : World {
  Trims() {
    done(RaiseFeatureLevel{level_of_moves});
    done(create_volume("v"));
    volume = map().find_volume("v")->id;
    size = map().volumes.at(volume).size_bytes;
  }
  UpdateVolume resize(uint64_t size_bytes) const {
    UpdateVolume command;
    command.volume = volume;
    command.size_bytes = size_bytes;
    command.shrink_ok = true;
    return command;
  }
  OpenCut cut() const {
    OpenCut command;
    command.items.push_back({volume, "v@1", {}, 0});
    return command;
  }
  VolumeId trim() const { return map().trims.at(volume).id; }

  VolumeId volume = 0;
  uint64_t size = 0;
};

}  // namespace

TEST_CASE("a volume grows again when nothing is left behind its end") {
  Trims world;
  world.done(world.resize(8192));
  const VolumeId first = world.trim();
  world.refused(world.resize(world.size), Code::transient, "given back");
  world.refused(world.cut(), Code::transient, "given back");
  world.refused(FreezeVolume{world.volume, 0, 0}, Code::transient, "given back");
  world.done(world.resize(8192));  // it is that large
  CHECK_EQ(world.trim(), first);
  world.done(world.resize(4096));
  CHECK_NE(world.trim(), first);
  world.refused(SpliceLayers{{first}}, Code::stale, "none of these");  // there is more to give back
  world.done(SpliceLayers{{world.trim()}});
  CHECK(world.map().trims.empty());
  world.done(world.resize(world.size));
  world.done(world.cut());
  world.refused(world.resize(4096), Code::transient, "a snapshot of it is being taken");
}

TEST_CASE("nothing is left to give back of a volume that is deleted, or is a snapshot again") {
  Trims world;
  world.done(world.cut());
  const VolumeId snapshot = world.map().find_volume("v@1")->id;
  world.done(CloseCut{snapshot, true});
  world.done(world.resize(4096));
  world.done(RevertVolume{world.volume, snapshot});
  CHECK(world.map().trims.empty());
  CHECK_EQ(world.map().volumes.at(world.volume).size_bytes, world.size);
  world.done(world.resize(4096));
  world.done(DeleteVolume{world.volume});
  CHECK(world.map().trims.empty());
}

}  // namespace sp::state::test
