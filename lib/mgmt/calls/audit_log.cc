// Calls that read the audit log of this node (sp-audit(8)).
#include "api/calls/security.h"
#include "audit/store.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

static_assert(SpAudit::limit_max == audit::page_records_max);

// An error of a file must not look like one of the token.
Error audit_read_error(const Error& error) {
  if (error.code() == Code::invalid) return error;
  return {Code::failed, "the audit log cannot be read: " + error.message()};
}

std::string audit_page_json(const Context& context, const audit::Page& page) {
  Json json;
  json.begin_object().put_number("node", context.self().node).key("records").begin_array();
  for (const audit::Record& record : page.records) json.raw(audit::to_json(record));
  json.end_array().put("next", page.next).put_number("unreadable", page.unreadable);
  json.put_number("lost", page.lost);
  return json.end_object().take();
}

Reply list_audit_records(Context& context, SpAudit request) {
  audit::Query query;
  query.since_ms = request.since_ms;
  query.until_ms = request.until_ms.value_or(query.until_ms);
  query.token = request.token;
  query.tenant = request.tenant;
  query.volume = request.volume;
  query.call = request.call_name;
  query.refused = request.refused;
  query.limit = request.limit.value_or(query.limit);
  query.cursor = request.cursor;
  query.is_folded = !request.raw;
  const auto& store = context.core().options.access.audit;
  if (!store) co_return audit_page_json(context, {});
  const auto read = [&](auto done) { store->read(query, done); };
  SP_AWAIT_VALUE(const auto page, Task<Result<audit::Page>>::from_callback(read));
  if (!page.ok()) co_return audit_read_error(page.error());
  co_return audit_page_json(context, *page);
}

Reply verify_audit_log(Context& context, SpAuditVerify request) {
  const auto& store = context.core().options.access.audit;
  if (!store) co_return "[]";
  const auto verify = [&](auto done) { store->verify(request.expected_hashes, done); };
  SP_AWAIT_VALUE(const auto found,
                 Task<Result<std::vector<audit::Verdict>>>::from_callback(verify));
  if (!found.ok()) co_return audit_read_error(found.error());
  co_return audit::to_json(*found);
}

}  // namespace

CallRows audit_calls() { return {list_audit_records, verify_audit_log}; }

}  // namespace sp::mgmt
