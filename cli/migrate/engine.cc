#include "cli/migrate/engine.h"

#include <cctype>
#include <thread>

#include "base/codec/text.h"
#include "base/types/strings.h"

namespace shoal::cli::migrate {

bool Engine::pause_before(std::chrono::steady_clock::time_point deadline) {
  if (std::chrono::steady_clock::now() > deadline) return false;
  std::this_thread::sleep_for(std::chrono::milliseconds(100));
  return true;
}

Result<Value> Engine::get(const std::string& path) {
  return parse_document(SHOAL_TRY(send({"GET", path})));
}

Result<std::optional<Value>> Engine::find(const std::string& path) {
  Result<Value> found = get(path);
  if (found) return std::optional(std::move(*found));
  if (found.error().code == ErrorClass::kNotFound) return std::optional<Value>();
  return found.error();
}

Result<Value> Engine::post(const std::string& path, const Value& body,
                           const std::string& registry_auth) {
  const Request request{"POST", path, body.is_null() ? "" : body.json(), registry_auth};
  return parse_document(SHOAL_TRY(send(request)));
}

Status Engine::remove(const std::string& path) {
  const Result<std::string> removed = send({"DELETE", path});
  return removed || removed.error().code == ErrorClass::kNotFound ? ok_status() : removed.error();
}

Result<Value> Engine::follow(const Request& request) {
  const std::string lines = SHOAL_TRY(send(request));
  Value last;
  for (const std::string_view line : split(lines, '\n')) {
    Result<Value> report = parse_document(line);
    if (!report || report->is_null()) continue;
    for (const char* path : {"errorDetail.message", "error"}) {
      if (!text_at(*report, path).empty()) return internal_error(text_at(*report, path));
    }
    last = std::move(*report);
  }
  return last;
}

std::string url_text(std::string_view text) {
  std::string out;
  for (const char& each : text) {
    const bool plain = std::isalnum(static_cast<unsigned char>(each)) != 0 ||
                       std::string_view("-._/:@").find(each) != std::string_view::npos;
    out += plain ? std::string(1, each) : "%" + to_hex(as_bytes({&each, 1}));
  }
  return out;
}

std::string filter_query(const char* key, const std::string& value) {
  return "filters=" + url_text(Value::object({{key, Value::object({{value, true}})}}).json());
}

}  // namespace shoal::cli::migrate
