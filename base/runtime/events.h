// The events of this process, as `shoal events` and the Docker API report them. Like the log, they
// are shared by all parts and thread-safe. Emitting never waits for a reader and calls no other
// part of the daemon, so it is safe on a strand and under any lock.
//
// Emit an event after the change is visible, because a client may inspect the object immediately:
//
//   events::emit("image", "tag", image_id, {{"name", reference}});
//
// containers/table/emit_event.h has the helper for containers.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace shoal::events {

using Attributes = std::map<std::string, std::string>;

enum class Scope : uint8_t { kLocal, kSwarm };

// `type` and `action` are Docker's words, such as "volume" and "create".
void emit(std::string type, std::string action, std::string id, Attributes attributes = {},
          Scope scope = Scope::kLocal);

}  // namespace shoal::events
