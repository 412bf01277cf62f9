#include "manager/scheduler/constraint.h"

#include <algorithm>
#include <array>

#include "manager/scheduler/platform.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kLabelPrefix = "node.labels.";
constexpr std::string_view kEngineLabelPrefix = "engine.labels.";
constexpr std::array<std::string_view, 6> kKeys = {
    "node.id", "node.hostname", "node.role", "node.ip", "node.platform.os", "node.platform.arch"};
constexpr std::string_view kPossible =
    "expected KEY==VALUE or KEY!=VALUE, where KEY is node.id, node.hostname, node.role, node.ip, "
    "node.platform.os, node.platform.arch or node.labels.NAME";

std::string_view trimmed(std::string_view text) {
  while (!text.empty() && text.front() == ' ') text.remove_prefix(1);
  while (!text.empty() && text.back() == ' ') text.remove_suffix(1);
  return text;
}

// Keys ignore case, but the name of a label does not.
std::string normalized_key(std::string_view key) {
  std::string lower = folded(key);
  for (const std::string_view prefix : {kLabelPrefix, kEngineLabelPrefix}) {
    if (lower.starts_with(prefix)) return std::string(kLabelPrefix).append(key, prefix.size());
  }
  return lower;
}

}  // namespace

bool names_engine_label(std::string_view text) {
  return folded(trimmed(text)).starts_with(kEngineLabelPrefix);
}

Result<Constraint> Constraint::parse(std::string_view text) {
  const auto refuse = [&](const std::string& why) {
    return invalid_argument("invalid constraint \"" + printable(text) + "\": " + why + "; " +
                            std::string(kPossible));
  };
  const size_t at = std::min(text.find("=="), text.find("!="));
  if (at == std::string_view::npos) return refuse("missing operator");
  Constraint out;
  out.key_ = normalized_key(trimmed(text.substr(0, at)));
  out.equal_ = text[at] == '=';
  const std::string_view value = trimmed(text.substr(at + 2));
  const bool label = out.key_.starts_with(kLabelPrefix) && out.key_.size() > kLabelPrefix.size();
  if (!label && std::find(kKeys.begin(), kKeys.end(), out.key_) == kKeys.end()) {
    return refuse("unknown key");
  }
  if (value.empty()) return refuse("missing value");
  out.value_ = out.key_ == "node.platform.arch" ? normalized_architecture(value) : folded(value);
  if (out.key_ == "node.role" && out.value_ != "manager" && out.value_ != "worker") {
    return refuse("the role must be manager or worker");
  }
  if (out.key_ == "node.ip") {
    if (const auto prefix = Prefix::parse(value)) {
      out.addresses_ = prefix->network();
    } else if (const auto ip = Ip::parse(value)) {
      out.addresses_ = Prefix{*ip, static_cast<uint8_t>(ip->is_v4() ? 32 : 128)};
    } else {
      return refuse("the value must be an IP address or a subnet");
    }
  }
  return out;
}

bool Constraint::allows(const Node& node) const {
  const auto holds = [&] {
    if (addresses_) {
      return node.addresses.data_path && addresses_->contains(*node.addresses.data_path);
    }
    if (key_ == "node.id") return node.id.view() == value_;
    if (key_ == "node.hostname") return folded(node.description.hostname) == value_;
    if (key_ == "node.role") return (node.spec.role == Role::kManager) == (value_ == "manager");
    if (key_ == "node.platform.os") return folded(node.description.os) == value_;
    if (key_ == "node.platform.arch") {
      return normalized_architecture(node.description.architecture) == value_;
    }
    const auto label = node.spec.labels.find(key_.substr(kLabelPrefix.size()));
    // As in Docker, a label that is not there equals nothing.
    return label != node.spec.labels.end() && folded(label->second) == value_;
  };
  return holds() == equal_;
}

std::string Constraint::str() const { return key_ + (equal_ ? "==" : "!=") + value_; }

Result<std::string> spread_label(std::string_view text) {
  const std::string name = normalized_key(trimmed(text));
  if (name.starts_with(kLabelPrefix) && name.size() > kLabelPrefix.size()) {
    return name.substr(kLabelPrefix.size());
  }
  return invalid_argument("invalid placement preference: cannot spread over \"" + printable(text) +
                          "\"; expected node.labels.NAME");
}

}  // namespace shoal::manager
