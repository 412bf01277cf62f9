// The table of all keys of the Compose specification. Each key is honored, has no meaning on a
// cluster, or is refused. A key that the table lacks is refused too. Pure.
#pragma once

#include <span>

#include "cli/deploy/plan/stack.h"

namespace shoal::cli::deploy {

enum class KeyUse { kHonored, kIgnored, kRefused, kNeedsBuildKit };

struct KeyRow {
  // The path of the object that has the keys, without the names that users choose, as in
  // "services.networks". A key without a section of its own stands for everything below it.
  const char* section;
  const char* keys;  // separated by spaces
  KeyUse use;
  const char* text;                // the effect, or the reason and the remedy
  const char* harmless = nullptr;  // a value that is accepted although the key is refused
};

std::span<const KeyRow> key_rows();

// Adds the keys that the project uses to the stack's `ignored` and `refusals`.
void check_keys(const Project& project, Stack& stack);

}  // namespace shoal::cli::deploy
