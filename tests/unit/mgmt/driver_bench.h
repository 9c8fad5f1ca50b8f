// A Bench that is asked as the driver of a cloud asks: with a second
// template "t2" on disk sets of its own.
#pragma once
#include "checks.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt::test {

struct DriverBench : Bench {
  DriverBench() {
    careful = false;
    map::Map& map = member.row;
    map.templates["t2"] = {.name = "t2", .copies = 2, .place_all = "ssd", .group = 2};
    map.groups[2] = {.id = 2, .template_name = "t2", .set_count = 1, .copies = 2};
    const std::vector<DiskId> disks{100, 300};
    map.sets[{2, 0}] = {
        .id = {2, 0}, .activated = true, .acting = disks, .base = disks, .target = disks};
  }
  // What the client of "alpha" does when it is offered to give it up.
  void client_answers(bool open) {
    settle();
    map::Attachment& row = member.row.attachments.at({1, 2});
    REQUIRE(row.state == map::AttachmentState::offered);
    if (open)
      row.state = map::AttachmentState::requested;
    else
      member.row.attachments.erase({1, 2});
    api->map_changed();
    settle();
  }
  Value shown(const std::string& name) { return data("GET", "Volume/" + name).elements().at(0); }
};

}  // namespace sp::mgmt::test
