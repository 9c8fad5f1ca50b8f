// Calls that read the audit log of this node (sp-audit(8)).
#include "api/fields.h"
#include "audit/store.h"
#include "mgmt/calls.h"

namespace sp::api {

namespace {

constexpr size_t expected_hashes_max = 32;

// An error of a file must not look like one of the token.
void fail_audit_read(Context& context, const Error& error) {
  if (error.code() == Code::invalid) return context.fail(error);
  context.fail(Error(Code::failed, "the audit log cannot be read: " + error.message()));
}

void reply_audit_page(Context& context, const audit::Page& page) {
  Json json;
  json.begin_object().put_number("node", context.self().node).key("records").begin_array();
  for (const audit::Record& record : page.records) json.raw(audit::to_json(record));
  json.end_array().put("next", page.next).put_number("unreadable", page.unreadable);
  json.put_number("lost", page.lost);
  context.reply(json.end_object().take());
}

void list_audit_records(const ContextPtr& context) {
  Fields fields(context->json());
  audit::Query query;
  query.since_ms = static_cast<int64_t>(fields.number("sinceMs", 0, INT64_MAX).value_or(0));
  query.until_ms = static_cast<int64_t>(fields.number("untilMs", 0, INT64_MAX).value_or(INT64_MAX));
  query.token = fields.text("token").value_or("");
  query.tenant = fields.text("tenant").value_or("");
  query.volume = fields.text("volume").value_or("");
  query.call = fields.text("call").value_or("");
  query.refused = fields.boolean("refused").value_or(false);
  query.limit = fields.number("limit", 1, audit::page_records_max).value_or(query.limit);
  query.cursor = fields.text("cursor").value_or("");
  query.is_folded = !fields.boolean("raw").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto& store = context->core().options.access.audit;
  if (!store) return reply_audit_page(*context, {});
  store->read(query, [context](const Result<audit::Page>& page) {
    if (context->core().closed) return;
    page.ok() ? reply_audit_page(*context, *page) : fail_audit_read(*context, page.error());
  });
}

void verify_audit_log(const ContextPtr& context) {
  Fields fields(context->json());
  std::vector<std::string> expected = fields.texts("expect", expected_hashes_max);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto& store = context->core().options.access.audit;
  if (!store) return context->reply("[]");
  store->verify(std::move(expected), [context](const Result<std::vector<audit::Verdict>>& found) {
    if (context->core().closed) return;
    found.ok() ? context->reply(audit::to_json(*found)) : fail_audit_read(*context, found.error());
  });
}

}  // namespace

CallRows audit_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpAudit", list_audit_records, "List the newest records of this node's audit log.",
       needs(Role::admin), even_without_quorum},
      {"GET", "SpAuditVerify", verify_audit_log, "Verify the hash chains of this node's audit log.",
       needs(Role::admin), even_without_quorum},
  };
  return rows;
}

}  // namespace sp::api
