#include "storage/upkeep/stripe_maker.h"

#include <algorithm>

#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/records.h"
#include "storage/upkeep/member_set.h"

namespace sp::upkeep {

using wire::LendMode;

StripeMaker::StripeMaker(Context& context, CodingPace& pace, const map::Band& band,
                         wire::Proposal what, uint8_t fill_percent, Version number,
                         TakeNumber take_number, Ended ended)
    : context_(context),
      pace_(pace),
      band_(band),
      k_(static_cast<uint32_t>(band.columns.size()) - map::parity_columns),
      fill_percent_(fill_percent),
      stripe_{what.unit, 0, number},
      take_number_(std::move(take_number)),
      ended_(std::move(ended)),
      replies_(k_),
      head_{number, what.shift, {}},
      moved_(context.now()),
      rest_(context.host.reactor) {
  for (uint32_t position = 0; position < k_; ++position)
    members_.push_back(stripe::member_of(what.unit, what.shift, k_, position));
}

// `then` is called with the reply, unless the attempt is over by then.
template <class Request, class Then>
void StripeMaker::ask(ServiceId server, const Request& request, Buffer data, Then then) {
  context_.exchange.ask(
      server, request, std::move(data),
      [weak = weak_from_this(), then](const Result<typename Request::Reply>& reply, Buffer got) {
        const auto self = weak.lock();
        if (!self || !self->ended_) return;
        if (!reply.ok()) return self->end(false, reply.error().message());
        then(*reply, std::move(got));
      });
}

void StripeMaker::start() { ask_members(LendMode::ask); }

void StripeMaker::tick() {
  if (!ended_) return;
  const bool stands =
      (open_ == 0 && !rest_.armed()) || context_.now() - moved_ >= context_.tuning.loan_max;
  if (stands) return end(false, "a disk of the band does not get on");
  const bool same = mode_ == LendMode::ask || SP_PLANTED_BUG(coder_lends_number_twice);
  for (const uint32_t position : std::exchange(ask_again_, {}))
    ask_member(position, same ? mode_ : LendMode::again);
}

void StripeMaker::ask_members(LendMode mode) {
  mode_ = mode;
  moved_ = context_.now();
  for (uint32_t position = 0; position < k_; ++position) {
    if (!members_[position]) continue;
    ++open_;
    ask_member(position, mode);
  }
}

void StripeMaker::ask_member(uint32_t position, LendMode mode) {
  const wire::Lend request{set_at(position), band_.revision, *members_[position],
                           stripe_.number,   stripe_.shelf,  mode};
  ask(leader_of(context_, request.set), request, {},
      [this, position](const wire::LendReply& reply, const Buffer&) {
        member_answered(position, reply);
      });
}

void StripeMaker::member_answered(uint32_t position, const wire::LendReply& reply) {
  if (reply.status == wire::LendStatus::refused) return end(false, reply.text);
  if (reply.status == wire::LendStatus::working) return ask_again_.push_back(position);
  replies_[position] = reply;
  if (--open_ > 0) return;
  if (mode_ == LendMode::thaw) return end(false, "");
  mode_ == LendMode::ask ? surveyed() : lent();
}

void StripeMaker::surveyed() {
  stripe::Survey survey;
  survey.fill_percent = fill_percent_;
  std::map<Version, uint32_t> stored;
  for (const wire::LendReply& reply : replies_) {
    survey.members.push_back({reply.quiet, reply.coded});
    survey.stuck |= reply.stuck;
    for (const wire::UsedShelf& used : reply.shelves) {
      survey.used.set(used.shelf);
      stored[used.number] = used.all;
    }
  }
  for (const auto& [number, all] : stored) survey.stored += all;
  const stripe::Worth worth = stripe::worth(survey, context_.tuning.codes_what_saves_nothing);
  if (worth == stripe::Worth::nothing) return end(false, "");
  for (uint32_t position = 0; position < k_; ++position) {
    const wire::LendReply reply = std::exchange(replies_[position], {});
    const bool with_plain = reply.quiet > 0 && worth != stripe::Worth::thaw;
    const bool with_coded = !reply.shelves.empty() && worth != stripe::Worth::plain;
    if (!with_plain && !with_coded) members_[position].reset();
  }
  if (worth == stripe::Worth::thaw) return ask_members(LendMode::thaw);
  const Version number = take_number_();
  if (number.epoch() != stripe_.number.epoch()) return end(false, "the coder has no number now");
  stripe_.number = head_.number = number;
  stripe_.shelf = stripe::free_shelf(survey, stripe_.number.sequence() >> stripe::number_set_bits);
  ask_members(worth == stripe::Worth::all ? LendMode::all : LendMode::plain);
}

void StripeMaker::lent() {
  for (const wire::LendReply& reply : replies_) {
    head_.members.push_back(reply.blocks);
    blocks_.push_back(stripe::numbers_of(reply.blocks));
  }
  if (head_.all() == 0) return end(false, "");
  pace_.moved(band_.id.group, head_.all());
  crcs_.resize(head_.all());
  if (SP_PLANTED_BUG(coder_seals_before_parity)) tell_members(head_.all(), head_.rows());
  fetch_rows();
}

wire::ColumnObject StripeMaker::column(uint32_t position) const {
  const DiskId disk = band_.columns[position];
  return {{band_.id, static_cast<uint8_t>(position)}, disk, context_.place(disk).uuid, stripe_};
}

void StripeMaker::fetch_rows() {
  moved_ = context_.now();
  row_ += rows_;
  rows_ = std::min({context_.tuning.stripe_rows, limits::io_blocks_max, head_.rows() - row_});
  if (rows_ == 0) return put_head();
  data_.assign(k_, {});
  for (uint32_t position = 0; position < k_; ++position) {
    const std::span<const uint16_t> all = blocks_[position];
    if (all.size() <= row_) continue;
    const auto blocks = all.subspan(row_, std::min<size_t>(rows_, all.size() - row_));
    const wire::FetchColumn request{column(position), {blocks.begin(), blocks.end()}};
    ++open_;
    ask(context_.place(request.what.disk).server, request, {},
        [this, position, count = blocks.size()](const wire::FetchColumnReply& reply, Buffer data) {
          fetched(position, static_cast<uint32_t>(count), reply, std::move(data));
        });
  }
}

void StripeMaker::fetched(uint32_t position, uint32_t count, const wire::FetchColumnReply& reply,
                          Buffer data) {
  const bool whole = reply.status == wire::ColumnStatus::ok && reply.good.count() == count &&
                     reply.crcs.size() == count &&
                     data.size() == size_t{count} * limits::block_bytes;
  if (!whole || !check_content(false, 0, count, reply.crcs, data.bytes()).empty())
    return end(false,
               "disk " + std::to_string(band_.columns[position]) + " does not give what was lent");
  const size_t nth = (head_.crc_at(position, row_) - head_.crc_at(0, 0)) / sizeof(uint64_t);
  std::copy(reply.crcs.begin(), reply.crcs.end(), crcs_.begin() + static_cast<std::ptrdiff_t>(nth));
  data_[position] = std::move(data);
  if (--open_ == 0) put_rows();
}

void StripeMaker::put_rows() {
  std::vector<Bytes> members;
  for (const Buffer& data : data_) members.push_back(data.bytes());
  const Buffer p = Buffer::allocate(size_t{rows_} * limits::block_bytes);
  const Buffer q = Buffer::allocate(p.size());
  stripe::make_parity(k_, members, p.mutable_bytes(), q.mutable_bytes());
  data_.clear();
  put(k_, false, row_, p, &StripeMaker::rest);
  put(k_ + 1, false, row_, q, &StripeMaker::rest);
}

void StripeMaker::rest() {
  const io::Duration rest =
      pace_.rest_after(moved_, 1, head_.rows() / context_.tuning.stripe_rows + 1);
  if (rest == io::Duration::zero()) return fetch_rows();
  rest_.arm(rest, [this] { fetch_rows(); });
}

void StripeMaker::put_head() {
  const Buffer head = encode(head_, crcs_);
  for (const uint32_t position : {k_, k_ + 1}) put(position, true, 0, head, &StripeMaker::seal);
}

// `then`: when all that are open are durable.
void StripeMaker::put(uint32_t position, bool head, uint32_t first, const Buffer& data,
                      void (StripeMaker::*then)()) {
  wire::PutColumn request{column(position), band_.revision, {}, {}};
  request.what.head = head;
  for (uint32_t i = 0; i < data.size() / limits::block_bytes; ++i) {
    request.blocks.push_back(static_cast<uint16_t>(first + i));
    request.crcs.push_back(crc64(block_of(data.bytes(), i)));
  }
  ++open_;
  ask(context_.place(request.what.disk).server, request, data,
      [this, then](const wire::PutColumnReply& reply, const Buffer&) {
        if (reply.status != wire::ColumnStatus::ok)
          return end(false, reply.text.empty() ? "a column refuses its parity" : reply.text);
        if (--open_ == 0) (this->*then)();
      });
}

void StripeMaker::seal() {
  SP_PROBE(upkeep_stripe_made);
  tell_members(head_.all(), head_.rows());
  end(true, "");
}

void StripeMaker::tell_members(uint32_t all, uint32_t rows) {
  for (uint32_t position = 0; position < k_; ++position) {
    if (!members_[position]) continue;
    context_.exchange.tell(leader_of(context_, set_at(position)),
                           wire::Seal{set_at(position), *members_[position], stripe_.number,
                                      static_cast<uint16_t>(all), static_cast<uint16_t>(rows)});
  }
}

void StripeMaker::end(bool made, const std::string& why_not) {
  rest_.cancel();
  if (!made && (mode_ == LendMode::plain || mode_ == LendMode::all)) tell_members(0, 0);
  std::exchange(ended_, nullptr)(made, why_not);
}

}  // namespace sp::upkeep
