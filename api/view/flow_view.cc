#include "api/view/flow_view.h"

#include <algorithm>
#include <array>
#include <map>

#include "base/codec/unicode.h"
#include "base/types/time.h"

namespace shoal::cli {
namespace {

using agent::FlowPeer;

std::string flow_protocol_text(uint32_t protocol) {
  constexpr std::pair<uint32_t, const char*> kNames[] = {
      {1, "icmp"}, {6, "tcp"}, {17, "udp"}, {58, "icmpv6"}, {132, "sctp"}};
  for (const auto& [number, name] : kNames) {
    if (number == protocol) return name;
  }
  return "ip-" + std::to_string(protocol);
}

const char* flow_kind_text(FlowPeer::Kind kind) {
  if (kind == FlowPeer::SERVICE) return "service";
  if (kind == FlowPeer::CONTAINER) return "container";
  if (kind == FlowPeer::ADDRESS) return "address";
  return kind == FlowPeer::INTERNET ? "internet" : "unknown";
}

Value flow_peer_document(const FlowPeer& peer) {
  return Value::object(
      {{"Kind", flow_kind_text(peer.kind())}, {"Name", peer.name()}, {"Stack", peer.stack()}});
}

Value flow_time(int64_t milliseconds) {
  if (milliseconds == 0) return {};
  return to_rfc3339(WallTime() + std::chrono::milliseconds(milliseconds));
}

template <typename Strings>
Value flow_strings(const Strings& strings) {
  return Value::Array(strings.begin(), strings.end());
}

std::map<std::string, std::string> suggested_labels(const diagnose::PolicySuggestion& suggestion) {
  return {suggestion.labels().begin(), suggestion.labels().end()};
}

Value suggestion_document(const diagnose::PolicySuggestion& suggestion) {
  Value document = flow_peer_document(suggestion.subject());
  Value::Object labels;
  for (const auto& [key, value] : suggested_labels(suggestion)) labels.emplace_back(key, value);
  document.set("Key", suggestion.key());
  document.set("Labels", std::move(labels));
  document.set("Notes", flow_strings(suggestion.notes()));
  return document;
}

// YAML 1.1 also ends a line at U+2028 and U+2029.
std::string yaml_line(std::string_view text) {
  std::string out = escape_line(text);
  for (const auto& [raw, escaped] :
       {std::pair("\xe2\x80\xa8", "\\u2028"), std::pair("\xe2\x80\xa9", "\\u2029")}) {
    for (size_t at = out.find(raw); at != out.npos; at = out.find(raw, at)) {
      out.replace(at, 3, escaped);
    }
  }
  return out;
}

std::string yaml_string(const std::string& text) { return yaml_line(Value(text).json()); }

// A parser would take some names for numbers, booleans or null.
std::string yaml_key(const std::string& name) {
  constexpr std::array<std::string_view, 9> kTyped = {"y",   "n",    "yes",   "no",  "on",
                                                      "off", "true", "false", "null"};
  const auto is_letter = [](char c) { return c >= 'a' && c <= 'z'; };
  const bool plain = !name.empty() && is_letter(name[0]) && std::ranges::count(kTyped, name) == 0 &&
                     std::ranges::all_of(name, [&](char c) {
                       return is_letter(c) || (c >= '0' && c <= '9') || c == '_' || c == '-';
                     });
  return plain ? name : yaml_string(name);
}

std::string yaml_heading(const FlowPeer& subject) {
  if (subject.kind() != FlowPeer::SERVICE) return "# Standalone containers\ncontainers:\n";
  if (subject.stack().empty()) return "# Services without a stack\nservices:\n";
  return "# Stack " + yaml_line(subject.stack()) + "\nversion: \"3.8\"\nservices:\n";
}

}  // namespace

std::string flow_peer_text(const FlowPeer& peer) {
  if (peer.kind() == FlowPeer::CONTAINER) return "container:" + peer.name();
  if (peer.kind() == FlowPeer::INTERNET) return "internet";
  return peer.kind() == FlowPeer::UNKNOWN ? "(unknown)" : peer.name();
}

std::string flow_port_text(const agent::Flow& flow) {
  return (flow.port() == 0 ? "" : std::to_string(flow.port()) + "/") +
         flow_protocol_text(flow.protocol());
}

const char* flow_direction_text(agent::Flow::Direction direction) {
  if (direction == agent::Flow::IN) return "in";
  return direction == agent::Flow::OUT ? "out" : "published";
}

const char* flow_verdict_text(agent::Flow::Verdict verdict) {
  if (verdict == agent::Flow::ALLOWED) return "allowed";
  return verdict == agent::Flow::DENIED ? "denied" : "would-deny";
}

std::string flow_identity(const agent::Flow& flow) {
  agent::Flow key = flow;
  key.clear_count();
  key.clear_last();
  key.clear_nodes();
  return key.SerializeAsString();
}

Value flow_document(const agent::Flow& flow) {
  return Value::object({{"Client", flow_peer_document(flow.client())},
                        {"Server", flow_peer_document(flow.server())},
                        {"Direction", flow_direction_text(flow.direction())},
                        {"Protocol", flow_protocol_text(flow.protocol())},
                        {"Port", flow.port()},
                        {"Verdict", flow_verdict_text(flow.verdict())},
                        {"Count", uint64_t{flow.count()}},
                        {"Last", flow_time(flow.last())},
                        {"Nodes", flow_strings(flow.nodes())}});
}

Value flows_document(const diagnose::GetFlowsResponse& response, bool suggestions) {
  Value::Array items;
  for (const auto& each : response.suggestions()) items.push_back(suggestion_document(each));
  for (const auto& each : response.flows()) items.push_back(flow_document(each));
  return Value::object({{suggestions ? "Suggestions" : "Flows", std::move(items)},
                        {"Complete", response.warnings().empty()},
                        {"Since", flow_time(response.since())},
                        {"Warnings", flow_strings(response.warnings())}});
}

std::string suggestions_yaml(const diagnose::GetFlowsResponse& response) {
  std::string out;
  for (const std::string& text : response.warnings()) out += "# WARNING: " + yaml_line(text) + "\n";
  std::string heading;
  for (const diagnose::PolicySuggestion& suggestion : response.suggestions()) {
    if (std::string next = yaml_heading(suggestion.subject()); next != heading) {
      out += (heading.empty() ? "" : "---\n") + next;
      heading = std::move(next);
    }
    for (const std::string& note : suggestion.notes()) out += "  # " + yaml_line(note) + "\n";
    const bool service = suggestion.subject().kind() == FlowPeer::SERVICE;
    out += "  " + yaml_key(suggestion.key()) + (service ? ":\n    deploy:\n  " : ":\n");
    out += suggestion.labels().empty() ? "    labels: {}\n" : "    labels:\n";
    for (const auto& [key, value] : suggested_labels(suggestion)) {
      out.append(service ? 8 : 6, ' ').append(key + ": ").append(yaml_string(value) + "\n");
    }
  }
  return out;
}

}  // namespace shoal::cli
