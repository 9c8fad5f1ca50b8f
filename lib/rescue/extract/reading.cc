#include "rescue/extract/reading.h"

#include <algorithm>

#include "platform/base/units.h"

namespace sp::bare {

using replicate::DamageMap;

Reading::Reading(io::Host& host, ReadRequest request, Open open, Callback<void(Status)> done)
    : host_(host), request_(std::move(request)), open_(std::move(open)), done_(std::move(done)) {
  open_disks(
      host_, request_.disks,
      [this, weak = std::weak_ptr<char>(alive_)](Result<std::shared_ptr<Disks>> disks) {
        if (!weak.lock()) return;
        if (!disks.ok()) return end(std::move(disks).error());
        disks_ = std::move(disks).value();
        opened();
      },
      request_.keys);
}

void Reading::opened() {
  auto found = find_content(*disks_, request_.name, request_.size_bytes, request_.deleted);
  if (!found.ok()) return end(std::move(found).error());
  content_ = std::move(found).value();
  if (!content_.doubt.empty() && !request_.outdated)
    return end(Error(Code::damaged, content_.doubt));
  if (!request_.deleted) return begin(held_by_copies(disks_, content_, request_.outdated));
  find_remains(host_, disks_, content_.layers,
               [this, weak = std::weak_ptr<char>(alive_)](std::shared_ptr<Remains> remains) {
                 if (!weak.lock()) return;
                 Spread spread = spread_of(*disks_, *remains);
                 if (content_.size_bytes == 0) content_.size_bytes = spread.end_bytes();
                 begin(held_by_records(disks_, std::move(remains), std::move(spread)));
               });
}

void Reading::begin(std::unique_ptr<Held> held) {
  if (content_.size_bytes == 0)
    return end(Error(Code::not_found, "no disk has anything of " + content_.name));
  auto sink = open_();
  if (!sink.ok()) return end(std::move(sink).error());
  sink_ = std::move(sink).value();
  reader_ = std::make_shared<Reader>(host_, std::move(held), content_);
  step();
}

void Reading::step() {
  reader_->next([this, weak = std::weak_ptr<char>(alive_)](std::optional<Piece> piece) {
    if (!weak.lock()) return;
    const bool broken = damage_.bytes(DamageMap::Kind::lost) > 0 && !request_.skip_damaged;
    // All of the range is named, as far as it has one reason.
    if (broken &&
        (!piece || piece->kind != Piece::Kind::lost || piece->why != damage_.ranges().back().why))
      return end(Error(Code::damaged, content_.name + ": " + damage_.lost_text() +
                                          "\n--skip-damaged writes zeros there, and --map notes "
                                          "where that is"));
    if (piece) return have(std::move(*piece));
    sink_->finish([this](Status finished) { end(std::move(finished)); });
  });
}

void Reading::have(Piece piece) {
  piece_ = std::move(piece);
  const auto kind = piece_.kind == Piece::Kind::lost      ? DamageMap::Kind::lost
                    : piece_.kind == Piece::Kind::unknown ? DamageMap::Kind::unknown
                                                          : DamageMap::Kind::there;
  damage_.add(kind, piece_.size, piece_.why);
  if (kind == DamageMap::Kind::lost && !request_.skip_damaged) return step();
  const auto written = [this](Status status) {
    if (!status.ok()) return end(std::move(status));
    step();
  };
  if (piece_.kind == Piece::Kind::data)
    sink_->write({}, piece_.data.bytes().first(piece_.size), written);
  else
    sink_->write_zeros(piece_.size, written);
}

void Reading::end(Status status) { done_.call_once(std::move(status)); }

void list_disks(io::Host& host, const std::vector<std::string>& disks, bool deleted,
                Callback<void(Result<Listing>)> done, const disk::Keyring& keys) {
  auto box = std::make_shared<Callback<void(Result<Listing>)>>(std::move(done));
  auto list = [&host, deleted, box](Result<std::shared_ptr<Disks>> opened) {
    if (!opened.ok()) return box->call_once(std::move(opened).error());
    Listing listing{std::move(opened).value(), {}};
    listing.rows = list_content(*listing.disks);
    if (!deleted) return box->call_once(std::move(listing));
    const auto found = listing.disks;
    find_remains(host, found, {},
                 [box, listing = std::make_shared<Listing>(std::move(listing))](
                     const std::shared_ptr<Remains>& remains) {
                   for (Listed& row : list_remains(*listing->disks, *remains)) {
                     const auto same = [&](const Listed& known) { return known.id == row.id; };
                     const auto& rows = listing->rows;
                     if (std::none_of(rows.begin(), rows.end(), same))
                       listing->rows.push_back(std::move(row));
                   }
                   box->call_once(std::move(*listing));
                 });
  };
  open_disks(host, disks, std::move(list), keys);
}

}  // namespace sp::bare
