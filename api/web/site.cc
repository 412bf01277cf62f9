#include "api/web/site.h"

#include "api/http/status_codes.h"
#include "api/view/finding_view.h"
#include "api/web/page_files.h"

namespace shoal::api::web {
namespace {

using cli::Value;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

// Trusted Types make the browser refuse innerHTML and its relatives, even to the page's own code.
constexpr char kContentSecurityPolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

Value message_value(const Message& message);

// The overview repeats only strings and messages.
Value field_value(const Message& message, const FieldDescriptor* field) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (field->is_repeated()) {
    Value::Array items;
    for (int i = 0; i < reflection.FieldSize(message, field); ++i) {
      items.push_back(field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE
                          ? message_value(reflection.GetRepeatedMessage(message, field, i))
                          : Value(reflection.GetRepeatedString(message, field, i)));
    }
    return items;
  }
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL:
      return reflection.GetBool(message, field);
    case FieldDescriptor::CPPTYPE_UINT32:
      return reflection.GetUInt32(message, field);
    case FieldDescriptor::CPPTYPE_UINT64:
      return reflection.GetUInt64(message, field);
    case FieldDescriptor::CPPTYPE_INT64:
      return reflection.GetInt64(message, field);
    default:
      return reflection.GetString(message, field);
  }
}

// Protobuf's own JSON printer would make the program larger, and prints 64-bit numbers as strings.
Value message_value(const Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  Value::Object members;
  members.reserve(static_cast<size_t>(type.field_count()));
  for (int i = 0; i < type.field_count(); ++i) {
    members.emplace_back(type.field(i)->json_name(), field_value(message, type.field(i)));
  }
  return members;
}

http::Response json_response(const Value& document, unsigned status = 200) {
  return {.status = status, .content_type = "application/json", .body = document.json() + "\n"};
}

http::Response error_response(const Error& error, unsigned status) {
  return json_response(Value::object({{"message", error.message}}), status);
}

// The page takes 401 and 403 for a refusal by this server, so the daemon's errors differ from them.
http::Response daemon_error(const Error& error) {
  const unsigned status = http::http_status(error.code);
  return error_response(error, status == 401 || status == 403 ? 503 : status);
}

const char* content_type_of(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".js") ? "text/javascript; charset=utf-8" : "image/svg+xml";
}

}  // namespace

http::Response Site::handle(const http::Request& request) {
  http::Response response = route(request);
  response.headers.insert(response.headers.end(),
                          {{"Cache-Control", "no-store"},
                           {"Content-Security-Policy", kContentSecurityPolicy},
                           {"Cross-Origin-Resource-Policy", "same-origin"},
                           {"Referrer-Policy", "no-referrer"}});
  return response;
}

http::Response Site::route(const http::Request& request) {
  if (const Status allowed = access_.check_site(request.head); !allowed) {
    return {.status = 403, .body = allowed.error().message + "\n"};
  }
  if (request.path.starts_with("/api/")) {
    if (const Status known = access_.check_token(request.head); !known) {
      http::Response refusal = error_response(known.error(), 401);
      refusal.headers = {{"WWW-Authenticate", "Bearer"}};
      return refusal;
    }
    if (request.path == "/api/overview") return overview();
    if (request.path == "/api/findings") return findings();
    if (request.path == "/api/service") return service(request);
    if (request.path == "/api/why") return why(request);
  } else if (request.path.starts_with('/')) {
    const std::string name = request.path == "/" ? "index.html" : request.path.substr(1);
    if (const std::string_view content = page_file(name); !content.empty()) {
      return {.content_type = content_type_of(name), .body = std::string(content)};
    }
  }
  return {.status = 404, .body = "no such page\n"};
}

http::Response Site::overview() {
  const std::lock_guard lock(mutex_);
  if (std::chrono::steady_clock::now() >= overview_expires_) {
    const Result<diagnose::GetOverviewResponse> answer = daemon_.get_overview();
    overview_ = answer ? json_response(message_value(*answer)) : daemon_error(answer.error());
    overview_expires_ = std::chrono::steady_clock::now() + kOverviewLife;
  }
  return overview_;
}

// A run can take long. Browsers that waited for it would occupy all of the server's threads.
http::Response Site::findings() {
  const std::unique_lock lock(findings_mutex_, std::try_to_lock);
  if (!lock) return json_response(Value());
  if (std::chrono::steady_clock::now() < findings_expire_) return findings_;
  if (const Result<diagnose::RunDoctorResponse> report = daemon_.run_doctor()) {
    Value all = Value::array();
    for (const diagnose::Finding& each : report->findings()) all.push(cli::finding_document(each));
    findings_ = json_response(all);
  } else {
    findings_ = daemon_error(report.error());
  }
  findings_expire_ = std::chrono::steady_clock::now() + kFindingsLife;
  return findings_;
}

http::Response Site::service(const http::Request& request) const {
  diagnose::GetServiceDetailsRequest question;
  question.set_service(std::string(request.parameter("id")));
  const auto answer = daemon_.get_service_details(question);
  return answer ? json_response(message_value(*answer)) : daemon_error(answer.error());
}

http::Response Site::why(const http::Request& request) const {
  diagnose::ExplainPathRequest question;
  question.set_source(std::string(request.parameter("source")));
  question.set_destination(std::string(request.parameter("destination")));
  if (question.source().empty() || question.destination().empty()) {
    return error_response(invalid_argument("a source and a destination are required"), 400);
  }
  const Result<diagnose::ExplainPathResponse> answer = daemon_.explain_path(question);
  if (!answer) return daemon_error(answer.error());
  return json_response(cli::explanation_document(*answer));
}

}  // namespace shoal::api::web
