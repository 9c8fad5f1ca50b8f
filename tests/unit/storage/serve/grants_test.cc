// Which early content the grants of a copy allow.
#include "storage/serve/grants.h"

#include <doctest/doctest.h>

namespace sp::serve {
namespace {

wire::OpenGrant grant_numbered(GrantNumber number) {
  return {.grant = number, .attachment = {3, 4}, .volume = 9, .layer = 10, .end = 20 * 4096ull};
}

wire::DirectWrite write_under(GrantNumber number) {
  return {.write = {.object = {9, 0}, .first_block = 19, .block_count = 1, .attachment = {3, 4}},
          .early = early_version(number, 1)};
}

TEST_CASE("a grant covers small writes of its attachment, within its volume") {
  CopyGrants grants;
  grants.open(grant_numbered(5));
  wire::DirectWrite request = write_under(5);
  REQUIRE(grants.covering(request) != nullptr);
  SUBCASE("another grant") { request.early = early_version(6, 1); }
  SUBCASE("a version of an epoch") { request.early = Version(0, 5ull << early_count_bits | 1); }
  SUBCASE("another client") { request.write.attachment.client = 2; }
  SUBCASE("another generation") { request.write.attachment.generation = 3; }
  SUBCASE("another volume") { request.write.object.volume = 10; }
  SUBCASE("beyond the end") { request.write.block_count = 2; }
  SUBCASE("a discard") { request.write.discard = true; }
  SUBCASE("too large") {
    request.write.first_block = 0;
    request.write.block_count = limits::direct_blocks_max + 1;
  }
  CHECK(grants.covering(request) == nullptr);
}

TEST_CASE("a grant that has ended is not opened again") {
  CopyGrants grants;
  grants.open(grant_numbered(4));
  grants.end(5);
  grants.open(grant_numbered(5));
  CHECK(grants.covering(write_under(5)) == nullptr);
  CHECK(grants.covering(write_under(4)) != nullptr);
}

}  // namespace
}  // namespace sp::serve
