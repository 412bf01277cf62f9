#include "model/placement/constraint.h"

#include <algorithm>
#include <array>

#include "base/types/strings.h"
#include "model/placement/platform.h"
#include "model/rules/rules.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kLabelPrefix = "node.labels.";
constexpr std::string_view kEngineLabelPrefix = "engine.labels.";
constexpr std::array<std::string_view, 6> kKeys = {
    "node.id", "node.hostname", "node.role", "node.ip", "node.platform.os", "node.platform.arch"};
constexpr std::string_view kPossible =
    "expected KEY==VALUE or KEY!=VALUE, where KEY is node.id, node.hostname, node.role, node.ip, "
    "node.platform.os, node.platform.arch, node.labels.NAME or engine.labels.NAME";

// Keys ignore case, but the name of a label does not.
std::string normalized_key(std::string_view key) {
  std::string lower = folded(key);
  for (const std::string_view prefix : {kLabelPrefix, kEngineLabelPrefix}) {
    if (lower.starts_with(prefix)) return std::string(prefix).append(key, prefix.size());
  }
  return lower;
}

std::optional<NodeLabel> label_of(const std::string& key) {
  for (const std::string_view prefix : {kLabelPrefix, kEngineLabelPrefix}) {
    if (!key.starts_with(prefix) || key.size() == prefix.size()) continue;
    return NodeLabel{key.substr(prefix.size()), prefix == kEngineLabelPrefix};
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string_view> NodeLabel::values_on(const Node& node) const {
  std::vector<std::string_view> out;
  const auto look_in = [&](const Labels& labels) {
    if (const auto found = labels.find(name); found != labels.end())
      out.emplace_back(found->second);
  };
  if (of_engine) look_in(node.description.engine_labels);
  look_in(node.spec.labels);
  return out;
}

std::string NodeLabel::group_of(const Node& node) const {
  const std::vector<std::string_view> values = values_on(node);
  return values.empty() ? "" : std::string(values.front());
}

Result<Constraint> Constraint::parse(std::string_view text) {
  const auto refuse = [&](const std::string& why) {
    return invalid_argument("invalid constraint \"" + printable(text) + "\": " + why + "; " +
                            std::string(kPossible));
  };
  const size_t at = std::min(text.find("=="), text.find("!="));
  if (at == std::string_view::npos) return refuse("missing operator");
  Constraint out;
  out.key_ = normalized_key(trim(text.substr(0, at), " "));
  out.equal_ = text[at] == '=';
  const std::string_view value = trim(text.substr(at + 2), " ");
  out.label_ = label_of(out.key_);
  if (!out.label_ && std::find(kKeys.begin(), kKeys.end(), out.key_) == kKeys.end()) {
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
  if (label_) {
    const std::vector<std::string_view> values = label_->values_on(node);
    // As in Docker, a label that is not there equals nothing.
    if (values.empty()) return !equal_;
    return std::ranges::any_of(
        values, [this](std::string_view value) { return (folded(value) == value_) == equal_; });
  }
  const auto holds = [&] {
    if (addresses_) {
      return node.addresses.data_path && addresses_->contains(*node.addresses.data_path);
    }
    if (key_ == "node.id") return node.id.view() == value_;
    if (key_ == "node.hostname") return folded(node.description.hostname) == value_;
    if (key_ == "node.role") return (node.spec.role == Role::kManager) == (value_ == "manager");
    if (key_ == "node.platform.os") return folded(node.description.os) == value_;
    return normalized_architecture(node.description.architecture) == value_;
  };
  return holds() == equal_;
}

std::string Constraint::str() const { return key_ + (equal_ ? "==" : "!=") + value_; }

Result<NodeLabel> spread_label(std::string_view text) {
  if (auto label = label_of(normalized_key(trim(text, " ")))) return *std::move(label);
  return invalid_argument("invalid placement preference: cannot spread over \"" + printable(text) +
                          "\"; expected node.labels.NAME or engine.labels.NAME");
}

}  // namespace shoal::manager
