#include "containers/logs/log_messages.h"

#include <cstdio>
#include <utility>

#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

constexpr int64_t kNanosPerSecond = 1'000'000'000;
constexpr int64_t kDaemonFacility = 3;

int severity_of(const LogLine& line) { return line.from_stderr ? 3 : 6; }  // "err" and "info"

// The name of a journal field has only capitals, digits and underscores, and starts with no
// underscore.
std::string journal_key(const std::string& key) {
  std::string out;
  for (const char c : to_uppercase(key)) {
    if ((c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')) {
      out += c;
    } else if (!out.empty()) {
      out += '_';
    }
  }
  return out;
}

void append_journal_field(std::string& to, std::string_view key, std::string_view value) {
  to += key;
  const bool binary = value.find('\n') != value.npos;
  to += binary ? '\n' : '=';
  for (unsigned shift = 0; binary && shift < 64; shift += 8) {
    to += static_cast<char>(uint64_t{value.size()} >> shift);
  }
  to.append(value) += '\n';
}

void append_u32(std::string& to, uint64_t number) {
  for (const unsigned shift : {24U, 16U, 8U, 0U}) to += static_cast<char>(number >> shift);
}

void pack_string(std::string& to, std::string_view text) {
  to += '\xdb';
  append_u32(to, text.size());
  to += text;
}

void pack_map(std::string& to, const LogAttributes& map) {
  to += '\xdf';
  append_u32(to, map.size());
  for (const auto& [key, value] : map) {
    pack_string(to, key);
    pack_string(to, value);
  }
}

// Returns "Jan  2 03:04:05" for "2026-01-02T03:04:05".
std::string bsd_time(const std::string& time) {
  constexpr std::string_view kMonths = "JanFebMarAprMayJunJulAugSepOctNovDec";
  const size_t month = parse_number<size_t>(time.substr(5, 2)).value_or(1) - 1;
  return std::string(kMonths.substr(month * 3, 3)) + " " + (time[8] == '0' ? ' ' : time[8]) +
         time[9] + " " + time.substr(11, 8);
}

std::string zone_text(long offset) {
  if (offset == 0) return "Z";
  const long minutes = (offset < 0 ? -offset : offset) / 60;
  return format("{}{:02}:{:02}", offset < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

}  // namespace

LogEncoder::LogEncoder(const LoggerConfig& config, LogOrigin origin)
    : config_(config), origin_(std::move(origin)) {
  const std::string& driver = config["driver"];
  if (driver == "journald") {
    fields_ = {{"CONTAINER_ID", config["id"].substr(0, 12)}, {"CONTAINER_ID_FULL", config["id"]},
               {"CONTAINER_NAME", config["name"]},           {"CONTAINER_TAG", config["tag"]},
               {"CONTAINER_LOG_EPOCH", origin_.epoch},       {"IMAGE_NAME", config["image-name"]},
               {"SYSLOG_IDENTIFIER", config["tag"]}};
  } else if (driver == "gelf") {
    fields_ = {{"_container_id", config["id"]},   {"_container_name", config["name"]},
               {"_image_id", config["image-id"]}, {"_image_name", config["image-name"]},
               {"_command", config["command"]},   {"_tag", config["tag"]},
               {"_created", config["created"]}};
  } else {
    fields_ = {{"container_id", config["id"]}, {"container_name", "/" + config["name"]}};
  }
  for (const auto& [key, value] : config.attributes) {
    const bool prefixed = driver == "gelf" && !key.starts_with('_');
    const std::string name = driver == "journald" ? journal_key(key) : prefixed ? "_" + key : key;
    if (!name.empty()) fields_[name] = value;
  }
}

std::string LogEncoder::encode(const LogLine& line, long utc_offset) {
  ++count_;
  Part& next = parts_[line.from_stderr ? 1 : 0];
  if (next.ordinal == 0 && !line.whole) next.id = message_id();
  if (next.ordinal != 0 || !line.whole) ++next.ordinal;
  const Part part = line.whole ? std::exchange(next, {}) : next;
  const std::string& driver = config_["driver"];
  if (driver == "journald") return journald(line, part);
  if (driver == "fluentd") return fluentd(line, part);
  if (line.text.empty()) return "";
  return driver == "gelf" ? gelf(line) : syslog(line, utc_offset);
}

std::string LogEncoder::syslog(const LogLine& line, long utc_offset) const {
  const std::string& format = config_["syslog-format"];
  const std::string& tag = config_["tag"];
  const std::string pid = std::to_string(origin_.pid);
  const std::string time = to_rfc3339(line.time + std::chrono::seconds(utc_offset));
  const int64_t facility = config_.number("syslog-facility", kDaemonFacility);
  std::string out = "<" + std::to_string(facility * 8 + severity_of(line)) + ">";
  const bool rfc5424 = format.starts_with("rfc5424");
  if (rfc5424) {
    out += "1 " + time.substr(0, format == "rfc5424" ? 19 : 26) + zone_text(utc_offset) + " " +
           origin_.hostname + " " + tag + " " + pid + " " + tag + " - ";
  } else {
    out += bsd_time(time) + " " + (format.empty() ? "" : origin_.hostname + " ") + tag + "[" + pid +
           "]: ";
  }
  out.append(line.text) += '\n';
  return rfc5424 && config_["transport"] == "tls" ? std::to_string(out.size()) + " " + out : out;
}

std::string LogEncoder::journald(const LogLine& line, const Part& part) const {
  std::string out;
  append_journal_field(out, "MESSAGE", line.text);
  append_journal_field(out, "PRIORITY", std::to_string(severity_of(line)));
  append_journal_field(out, "SYSLOG_TIMESTAMP", to_rfc3339(line.time));
  append_journal_field(out, "CONTAINER_LOG_ORDINAL", std::to_string(count_));
  for (const auto& [key, value] : fields_) append_journal_field(out, key, value);
  if (part.ordinal == 0) return out;
  append_journal_field(out, "CONTAINER_PARTIAL_ID", part.id);
  append_journal_field(out, "CONTAINER_PARTIAL_ORDINAL", std::to_string(part.ordinal));
  append_journal_field(out, "CONTAINER_PARTIAL_LAST", line.whole ? "true" : "false");
  if (!line.whole) append_journal_field(out, "CONTAINER_PARTIAL_MESSAGE", "true");
  return out;
}

std::string LogEncoder::gelf(const LogLine& line) const {
  const int64_t milliseconds = line.time.nanoseconds / 1'000'000;
  std::string out = R"({"version":"1.1","host":)" + quote_json(origin_.hostname) +
                    R"(,"short_message":)" + quote_json(line.text) + R"(,"timestamp":)" +
                    std::to_string(milliseconds / 1000) + "." +
                    std::to_string(1000 + milliseconds % 1000).substr(1) + R"(,"level":)" +
                    std::to_string(severity_of(line)) + "," + json_members(fields_) + "}";
  if (config_["transport"] == "tcp") out += '\0';
  return out;
}

// The MessagePack array [tag, time, record, options].
std::string LogEncoder::fluentd(const LogLine& line, const Part& part) const {
  LogAttributes record = fields_;
  record.emplace("source", line.from_stderr ? "stderr" : "stdout");
  record.emplace("log", line.text);
  if (part.ordinal != 0) {
    record.insert({{"partial_message", "true"},
                   {"partial_id", part.id},
                   {"partial_ordinal", std::to_string(part.ordinal)},
                   {"partial_last", line.whole ? "true" : "false"}});
  }
  std::string out = "\x94";
  pack_string(out, config_["tag"]);
  const bool precise = config_.number("fluentd-sub-second-precision") != 0;
  out += precise ? std::string{'\xd7', 0} : "\xce";  // an EventTime, or an integer
  append_u32(out, static_cast<uint64_t>(line.time.nanoseconds / kNanosPerSecond));
  if (precise) append_u32(out, static_cast<uint64_t>(line.time.nanoseconds % kNanosPerSecond));
  pack_map(out, record);
  LogAttributes options;
  if (config_.number("fluentd-request-ack") != 0) options["chunk"] = message_id();
  pack_map(out, options);
  return out;
}

}  // namespace shoal::worker
