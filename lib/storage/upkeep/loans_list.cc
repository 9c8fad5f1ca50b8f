// Which stripes a set needs. Keepers drop what no primary lists, so a list is answered as a read
// is, and only while no copy can bring back a note that is not known here. And by a row of the band
// that is no older than the asker's: from then on nothing is sealed under an older one, so a new
// column that has all that is listed lacks nothing.
#include <algorithm>

#include "platform/base/planted.h"
#include "storage/upkeep/loans.h"

namespace sp::upkeep {

wire::ListStripesReply Loans::list(const wire::ListStripes& request) {
  wire::ListStripesReply reply;
  const map::Band* const band = set_.band();
  if (band == nullptr || band->revision < request.revision)
    reply.text = "the map of a primary is behind";
  else if (!set_.is_active() || (!set_.leads() && !SP_PLANTED_BUG(list_without_lease)))
    reply.text = "a disk set of the band is not led";
  else if (!set_.knows_all() && !SP_PLANTED_BUG(list_below_min_copies))
    reply.text = "a disk set of the band has too few copies";
  if (!reply.text.empty()) return reply;
  reply.ok = true;
  reply.to = request.to;
  if (request.from >= request.to || request.from >= stripe::behind_all_units) return reply;
  const uint32_t k = set_.coding()->data;
  Notes& notes = set_.notes();
  // No object is more than the number of sets before its place.
  const uint64_t place = std::min<uint64_t>(uint64_t{request.from.index} * k, stripe::places);
  const VolumeId layer = request.from.layer;
  const ObjectId cursor = place >= notes.set_count()
                              ? ObjectId{layer, static_cast<uint32_t>(place - notes.set_count())}
                              : ObjectId{std::max<VolumeId>(layer, 1) - 1, UINT32_MAX};
  const size_t most = std::min(set_.context().tuning.listed_objects, 256u) + 2;
  std::vector<ObjectId> objects = notes.noted({}, cursor, most, request.to.layer);
  if (objects.size() == most) reply.to = std::min(reply.to, set_.unit(objects.back(), k));
  for (const auto& [object, loan] : loans_) objects.push_back(object);
  std::sort(objects.begin(), objects.end());
  objects.erase(std::unique(objects.begin(), objects.end()), objects.end());
  const stripe::Unit end = reply.to;
  for (const ObjectId object : objects) {
    const stripe::Unit unit = set_.unit(object, k);
    if (unit < request.from || unit >= end) continue;
    notes.ready_soon(object);  // also behind one that is missing: for the next time
    if (unit >= reply.to) continue;
    if (notes.shown(object) != nullptr)
      add_listed(object, k, reply.stripes);
    else if (notes.is_lost(object))
      reply.unknown.push_back(unit);
    else
      reply.to = unit;
  }
  return reply;
}

void Loans::add_listed(ObjectId object, uint32_t k, std::vector<wire::ListedStripe>& stripes) {
  const auto first = static_cast<std::ptrdiff_t>(stripes.size());
  const auto add = [&](const wire::ListedStripe& listed) {
    const auto same = [&](const wire::ListedStripe& other) {
      return other.stripe == listed.stripe;
    };
    if (std::none_of(stripes.begin() + first, stripes.end(), same)) stripes.push_back(listed);
  };
  const auto loan = loans_.find(object);
  // What is about to be given back covers nothing.
  BlockSet above = set_.content().plain(object);
  if (loan != loans_.end()) above &= ~loan->second.plain;
  for (const stripe::Note* note : {set_.notes().ordered(object), set_.notes().shown(object)}) {
    for (const stripe::Part& part : note->parts)
      add({{set_.unit(object, k), part.shelf, part.number},
           set_.shift(object),
           part.had,
           part.all,
           part.rows,
           static_cast<uint16_t>((part.blocks & ~above).count())});
  }
  if (loan == loans_.end() || SP_PLANTED_BUG(list_without_loans)) return;
  const Loan& lent = loan->second;
  if (lent.step < Step::noted) return add({lent.stripe, set_.shift(object)});
  // Its note may be decided without a later one that names it no more: a new column has to make it.
  add({lent.stripe, set_.shift(object), static_cast<uint16_t>((lent.plain | lent.coded).count()),
       lent.all, lent.rows});
}

}  // namespace sp::upkeep
