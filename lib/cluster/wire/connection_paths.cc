// How paths join a connection, and how the connection moves from one to another.
#include <algorithm>

#include "cluster/wire/connection_impl.h"

namespace sp::wire {

namespace {

// A beacon probes about ten nodes a second, however large the cluster is.
io::Duration survey_interval(const AddressBook& book, const Route& route) {
  using namespace std::chrono_literals;
  const auto peers = static_cast<int64_t>(book.nodes.size()) - 1;
  // Without a map the book does not say how many nodes there are.
  if (peers <= 0) return 1s;
  return std::max<io::Duration>(route.ways.size() > 1 ? 250ms : 500ms, peers * 100ms);
}

uint64_t start_that_may_join(const Identity& peer) {
  return SP_PLANTED_BUG(path_of_other_start_joins) ? 0 : peer.start_id;
}

}  // namespace

Path& ConnectionImpl::path_of(uint32_t number) const {
  const auto found = std::ranges::find_if(
      paths_, [number](const auto& path) { return path->place().number == number; });
  SP_ASSERT(found != paths_.end());
  return **found;
}

void ConnectionImpl::start_steering() {
  const Route route = networks_->book().route(self_, peer_.service, first_way_.to);
  if (const auto way = std::ranges::find(route.ways, first_way_.to, &Way::to);
      way != route.ways.end())
    first_way_ = *way;
  number_ = in_use_->handshake().connection_number();
  if (!networks_->dialled_.emplace(number_, this).second) return;
  in_use_->place().network = first_way_.network;
  say_join(*in_use_);
  Steered& steered = *this;
  steering_ = std::make_unique<Steering>(host_, steered, first_way_);
  reroute();
}

void ConnectionImpl::reroute() {
  const AddressBook& book = networks_->book();
  Route route = book.route(self_, peer_.service, first_way_.to);
  Steering::Options options;
  options.is_local = is_local();
  if (self_.service.kind == ServiceKind::beacon)
    options.survey_interval = survey_interval(book, route);
  steering_->reroute(std::move(route), options);
  watch();
}

void ConnectionImpl::leave_networks() {
  if (shared_traffic_ != nullptr) --std::exchange(shared_traffic_, nullptr)->shared_paths;
  if (steering_) networks_->dialled_.erase(number_);
  if (join_key_) networks_->accepted_.erase(*join_key_);
  steering_.reset();
  join_key_.reset();
}

std::vector<WayNews> ConnectionImpl::ways() const {
  return steering_ ? steering_->ways(peer_.service.node) : std::vector<WayNews>();
}

uint32_t ConnectionImpl::open_path(std::unique_ptr<io::Socket> socket, uint8_t network) {
  if (paths_.size() >= paths_max) return 0;
  add_path(std::move(socket), true).place() = {++last_path_, network, std::nullopt};
  return last_path_;
}

void ConnectionImpl::close_path(uint32_t number) {
  SP_ASSERT_OP(number, !=, in_use_->place().number);
  std::erase_if(paths_, [number](const auto& path) { return path->place().number == number; });
}

void ConnectionImpl::further_path_ready(Path& path) {
  const Identity found = path.handshake().peer();
  if (found.service == peer_.service && found.start_id == peer_.start_id) {
    say_join(path);
    return steering_->path_ready(path.place().number);
  }
  const Error why(Code::stale, "another process answers at " + path.socket().peer().text());
  // If a host was copied with one of its addresses, all beacons must choose the same process.
  if (self_.service.kind == ServiceKind::beacon && found.service == peer_.service &&
      path.place().network < first_way_.network)
    return close(why);
  steering_->path_ended(path.place().number, why);
}

void ConnectionImpl::say_join(Path& path) {
  PathJoin join{number_, path.place().number, path.place().network, {}};
  for (const auto& other : paths_) join.open.push_back(other->place().number);
  path.say(MessageType::path_join, encode(join));
  if (!is_local()) path.socket().resend_early();
}

void ConnectionImpl::take_path_message(Path& path, const Message& message, Receipt receipt) {
  switch (message.type) {
    case MessageType::path_taken: take_receipt(receipt); return;
    case MessageType::path_join:
      if (const auto join = decode<PathJoin>(message.body)) return take_first_join(path, *join);
      break;
    case MessageType::path_move:
      if (const auto move = decode<PathMove>(message.body)) return take_move(path, *move);
      break;
    default:
      if (const auto progress = decode<PathProgress>(message.body))
        return take_progress(path, *progress, message.type == MessageType::path_answer);
  }
  refuse("malformed " + std::string(name_of(message.type)));
}

// From the handshake on, because the first frames may hang behind a wrong MTU.
void ConnectionImpl::await_further_paths() {
  const Networks::JoinKey key{peer_.service, start_that_may_join(peer_),
                              in_use_->handshake().connection_number()};
  if (networks_->accepted_.emplace(key, this).second) join_key_ = key;
}

void ConnectionImpl::take_first_join(Path& path, const PathJoin& join) {
  if (!is_accepting_ || path.place().number != 1 || join.path != 1)
    return refuse("unexpected path_join");
  path.place().network = join.network;
  if (!is_local()) path.socket().resend_early();
}

// The accepted socket is a further path of another connection.
void ConnectionImpl::hand_over(const Message& message) {
  const auto join = message.type == MessageType::path_join && !message.data
                        ? decode<PathJoin>(message.body)
                        : std::nullopt;
  if (!join) return refuse("a further path must begin with path_join");
  if (networks_ != nullptr) {
    const auto found =
        networks_->accepted_.find({peer_.service, start_that_may_join(peer_), join->connection});
    if (found != networks_->accepted_.end()) found->second->adopt(std::move(paths_.front()), *join);
  }
  close(Error(Code::exists, "the socket was a further path of another connection"));
}

void ConnectionImpl::adopt(std::unique_ptr<Path> path, const PathJoin& join) {
  // Over a dead network, the end of a path never arrives.
  std::erase_if(paths_, [&](const auto& other) {
    const uint32_t number = other->place().number;
    return other.get() != in_use_ && number < join.path &&
           std::ranges::count(join.open, number) == 0;
  });
  const auto has_its_number = [&join](const auto& other) {
    return other->place().number == join.path;
  };
  if (paths_.size() >= paths_max || std::ranges::any_of(paths_, has_its_number) ||
      path->handshake().protocol() != protocol_)
    return;
  path->set_owner(*this);
  path->place() = {join.path, join.network, std::nullopt};
  if (!is_local()) path->socket().resend_early();
  paths_.push_back(std::move(path));
  watch();
}

uint64_t ConnectionImpl::move_to(uint32_t number) {
  ++moves_;
  if (traffic_ != nullptr) ++traffic_->moves;
  use(path_of(number));
  host_.log.debug("a connection moves", {{"peer", service_text(peer_.service)},
                                         {"network", in_use_->place().network + 1},
                                         {"path", number}});
  return moves_;
}

void ConnectionImpl::take_move(Path& path, const PathMove& move) {
  if (move.next > ledger_.taken()) return refuse("the peer skips messages");
  if (!is_accepting_ && move.moves > moves_) return refuse("unexpected path_move");
  // Also an outdated move numbers the messages that follow it on its path.
  path.place().next_message = move.next;
  if (move.moves <= moves_confirmed_) return;
  moves_confirmed_ = move.moves;
  if (!is_accepting_) return note_progress();
  moves_ = move.moves;
  use(path);
}

void ConnectionImpl::use(Path& path) {
  in_use_ = &path;
  path.say(MessageType::path_move, encode(PathMove{moves_, ledger_.rewind()}));
  is_receipt_wanted_ = true;  // the last receipt may hang in the old path
  watch_timer_.cancel();
  note_progress();
}

}  // namespace sp::wire
