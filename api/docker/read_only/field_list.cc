#include "api/docker/read_only/field_list.h"

#include <algorithm>

#include "base/codec/json.h"

namespace shoal::api::docker {

void FieldList::read(std::string_view& text) {
  while (!text.empty()) {
    const size_t end = std::min(text.find_first_of(" {}"), text.size());
    const char next = end < text.size() ? text[end] : ' ';
    FieldList member;
    member.name_ = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (next == '{') member.read(text);
    if (end != 0) members_.push_back(std::move(member));
    if (next == '}') return;
  }
}

void FieldList::apply(boost::json::value& document) const {
  if (auto* const text = document.if_string()) text->clear();
  if (auto* const items = document.if_array()) {
    for (boost::json::value& item : *items) apply(item);
  }
  if (!document.is_object()) return;
  for (auto& member : document.get_object()) {
    const std::string_view key = member.key();
    boost::json::value& value = member.value();
    const auto listed = std::ranges::find_if(
        members_, [key](const FieldList& each) { return each.name_ == key || each.name_ == "*"; });
    if (listed != members_.end()) {
      if (!listed->members_.empty()) listed->apply(value);
      continue;
    }
    if (auto* const text = value.if_string()) text->clear();
    if (auto* const items = value.if_array()) items->clear();
    if (auto* const members = value.if_object()) members->clear();
  }
}

}  // namespace shoal::api::docker
