// What a server answers to a hypervisor that asks for more than its own attachments.
#include "access/client/servers.h"
#include "cluster/map/command.h"
#include "cluster/wire/check_messages.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "rig.h"

namespace sp::sim {
namespace {

constexpr NodeId other_hypervisor = 50;

struct ReachRig : Rig {
  ReachRig() : Rig(quiet()) { REQUIRE(write(1, 11).ok()); }

  const map::DiskSet& only_set() const { return control.map().sets.begin()->second; }

  // The sender has the start id of the attached process, so only its node tells the two apart.
  template <class Body>
  bool is_answered(NodeId from, wire::MessageType type, const Body& body, Buffer data = {}) {
    const wire::Identity sender{
        control.map().cluster.id, 1, {ServiceKind::client, from, 1}, clients[0].start_id};
    const auto links = client::make_servers(clients[0].host->host(), cluster_key(), sender);
    std::optional<bool> has_reply;
    links->request(*control.map().server_of(only_set().acting.front()), 0,
                   {type, 0, encode(body), std::move(data)},
                   [&](const Result<wire::Message>& reply) { has_reply = reply.ok(); });
    REQUIRE(world.run_until([&] { return has_reply.has_value(); }, seconds(30)));
    return *has_reply;
  }
};

TEST_CASE_FIXTURE(ReachRig, "a hypervisor cannot use the attachment of another one") {
  const VolumeId volume = clients[0].volume_id;
  const ClientId owner = clients[0].id;
  const wire::AttachmentId attachment{owner, control.map().attachment(volume, owner)->generation};
  const wire::ReadRequest reading{only_set().id, only_set().epoch, {volume, 0}, 1, 1, attachment};
  wire::WriteRequest writing{only_set().id, only_set().epoch, {volume, 0}, 1, 1, attachment};
  writing.operation = UINT64_MAX - 1;  // newer than any of the attached process
  Buffer block = Buffer::allocate(limits::block_bytes);
  encode_stamp(block.mutable_bytes(), {volume, 1}, 12);
  writing.crcs = {crc64(block.bytes())};

  CHECK_FALSE(is_answered(other_hypervisor, wire::MessageType::read, reading));
  CHECK_FALSE(is_answered(other_hypervisor, wire::MessageType::write, writing, block));
  CHECK_EQ(content(1), 11);

  const NodeId own_node = service_of_client(owner).node;
  CHECK(is_answered(own_node, wire::MessageType::read, reading));
  CHECK(is_answered(own_node, wire::MessageType::write, writing, block));
  CHECK_EQ(content(1), 12);
}

TEST_CASE_FIXTURE(ReachRig, "a confined node cannot compare the copies of all volumes") {
  const SetId id = only_set().id;
  const DiskId disk = only_set().acting.front();
  const auto check_answers = [&](bool expected) {
    using wire::MessageType;
    CHECK_EQ(is_answered(other_hypervisor, MessageType::digest_part, wire::DigestPart{id, disk}),
             expected);
    CHECK_EQ(
        is_answered(other_hypervisor, MessageType::check_column, wire::CheckColumn{{id, 0}, disk}),
        expected);
  };
  REQUIRE(
      control.agree(map::PutNode{{.id = other_hypervisor, .name = "hv", .voting = false}}).ok());
  check_answers(true);
  REQUIRE(control.agree(map::SetNodeRoles{other_hypervisor, 0}).ok());
  REQUIRE(world.run_until([&] { return control.in_force(control.map().index); }, seconds(10)));
  check_answers(false);
}

}  // namespace
}  // namespace sp::sim
