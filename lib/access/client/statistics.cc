#include "access/client/statistics.h"

#include "access/client/servers.h"

namespace sp::client {

namespace {

struct Asking {
  std::vector<ServerStatistics> rows;
  size_t open = 0;
  Callback<void(std::vector<ServerStatistics>)> done;

  void ended() {
    if (--open == 0) done.call_once(std::move(rows));
  }
};

void answered(ServerStatistics& row, const Result<wire::Message>& message) {
  if (!message.ok()) {
    row.error = message.error().message();
    return;
  }
  auto reply = wire::decode<wire::StatisticsReply>(message->body);
  if (reply)
    row.reply = std::move(*reply);
  else
    row.error = "a malformed answer";
}

}  // namespace

void ask_logs(Servers& servers, const map::Service& server, const wire::AskLogs& question,
              std::function<void(Result<wire::LogsReply>)> done) {
  servers.request(server, 0, {wire::MessageType::ask_logs, 0, wire::encode(question), {}},
                  [done = std::move(done)](Result<wire::Message> message) {
                    if (!message.ok()) return done(std::move(message).error());
                    auto reply = wire::decode<wire::LogsReply>(message->body);
                    if (!reply) return done(Error(Code::failed, "a malformed answer"));
                    done(std::move(*reply));
                  });
}

void ask_statistics(io::Host& host, member::Member& member, Servers& servers,
                    Callback<void(std::vector<ServerStatistics>)> done) {
  auto asking = std::make_shared<Asking>();
  asking->done = std::move(done);
  for (const auto& [id, service] : member.map().services) {
    if (id.kind == ServiceKind::server && service.up) asking->rows.push_back({id, "", {}});
  }
  servers.follow_addresses(member.map());
  asking->open = 2 * asking->rows.size() + 1;
  for (size_t i = 0; i < asking->rows.size(); ++i) {
    wire::Message message;
    message.type = wire::MessageType::ask_statistics;
    message.body = wire::encode(wire::AskStatistics{});
    const map::Service& server = member.map().services.at(asking->rows[i].server);
    ask_logs(servers, server, {}, [asking, i](Result<wire::LogsReply> reply) {
      if (reply.ok()) asking->rows[i].logs = std::move(reply->disks);
      asking->ended();
    });
    servers.request(server, 0, std::move(message), [asking, i](Result<wire::Message> reply) {
      answered(asking->rows[i], reply);
      asking->ended();
    });
  }
  host.reactor.post([asking] { asking->ended(); });
}

}  // namespace sp::client
