// Reads and edits the JSON documents of the Docker API. A migration passes most members on without
// knowing them. A path is a list of keys with dots between them. Whatever is missing, or has
// another type, reads as empty.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/template/value.h"
#include "base/types/result.h"
#include "base/types/strings.h"

namespace shoal::cli::migrate {

using gotemplate::Value;

Result<Value> parse_document(std::string_view text);

const Value& at(const Value& document, std::string_view path);
std::string text_at(const Value& document, std::string_view path);
uint64_t number_at(const Value& document, std::string_view path);
bool flag_at(const Value& document, std::string_view path);
const Value::Array& items_at(const Value& document, std::string_view path);
const Value::Object& members_at(const Value& document, std::string_view path);
std::vector<std::string> texts_at(const Value& document, std::string_view path);
// For maps such as labels, whose keys contain dots.
std::string entry_at(const Value& document, std::string_view path, std::string_view key);

// Returns the item whose text at `path` is `wanted`, or null.
const Value* find_item(const Value::Array& items, std::string_view path, std::string_view wanted);

// These functions create the objects on the path.
void put(Value& document, std::string_view path, Value value);
void put_entry(Value& document, std::string_view path, std::string_view key, Value value);
void drop_entry(Value& document, std::string_view path, std::string_view key);

// Reads a network of Shoal, or a request for one. Swarm encrypts whatever the option's value is.
bool has_encryption(const Value& network);
// Returns the command that encrypts an existing overlay.
std::string encryption_command(const std::string& network);

void append(std::vector<std::string>& to, const std::vector<std::string>& more);

template <typename Texts>
Value array_of(const Texts& texts) {
  return Value::Array(texts.begin(), texts.end());
}

template <typename Texts>
std::string listed(const Texts& texts) {
  return join(texts, ", ");
}

}  // namespace shoal::cli::migrate
