// Rules for the lists that users type into policy labels. The parser in rules.h reads what nodes
// store and send to each other, so the text that it accepts is the same in every version. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "model/settings/service_labels.h"

namespace shoal::policy {

// Returns whether the key is that of a policy label, or a likely typo of one.
bool is_like_policy_key(std::string_view key);

// Returns the list for the parser, which needs its protocols in lower case.
std::string with_lowercase_protocols(std::string text);

// Finds rules that are valid but do not mean what they appear to, such as the second rule of
// "api:80,443". A stored label keeps the meaning that the parser gives it.
std::optional<manager::LabelProblem> find_misread_rules(const std::string& key,
                                                        const std::string& value);

}  // namespace shoal::policy
