// The key under which a manager's state lies on its disk, and the cluster's key that locks it.
//
// The data key is random and this node's own. The file (0600) holds it in the open while autolock
// is off, and sealed under the cluster's unlock key while it is on; then a manager that restarts is
// locked until someone gives the unlock key. The unlock key is in the replicated cluster object;
// every manager follows it.
//
// A key that was on the disk in the clear may be left in a freed block. Such a key is replaced when
// it is sealed. The file then holds both keys, until all stores are rewritten under the new one.
//
//   "SHKY" | version u8 | kind u8 | since u64 | body | CRC-32C u32     big endian
//   kind 1: body is the key (32 bytes); kind 2: body is the key sealed (base/crypto/sealer.h) in
//   the place "data key" | since u64
//   version 1: the key is or was in the clear; version 2 (only kind 2): it never was, and the
//   former key may follow it inside the seal
//
// since: the version (raft index) of the cluster object that this follows. A restart may apply
// older ones again, and must not lay open what is sealed nor bring back an unlock key that was
// replaced.
//
// An unlock key is written "SWMKEY-1-" and 43 characters of base64, without padding.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/crypto/sealer.h"
#include "base/types/health_warning.h"
#include "base/types/result.h"

namespace shoal::manager {

inline constexpr size_t kUnlockKeySize = 32;

std::string format_unlock_key(std::string_view key);
// kInvalidArgument with what is wrong.
Result<std::string> parse_unlock_key(std::string_view text);

// What everyone is told who wants something of a locked manager.
Error locked_error();
// The same as a warning.
HealthWarning locked_warning();

class DataKey {
 public:
  enum class Lock { kAbsent, kOpen, kLocked };
  // What `path` holds. kDataLoss when it is damaged.
  static Result<Lock> lock_of(const std::string& path);

  // A new key. It stays in memory until the first follow() says how to store it.
  static DataKey make(const std::string& path);
  // `unlock_key`: 32 bytes, empty when not known. kNotFound; kConflict when it is locked and no key
  // is given; kInvalidArgument when it is not this one; kDataLoss.
  static Result<DataKey> load(const std::string& path, const std::string& unlock_key);

  // The key of one store of this node.
  crypto::StoreKeys for_store(std::string_view name) const;
  bool is_stored() const { return stored_; }
  // Returns whether the stores may still have records under the former key.
  bool is_replacing() const { return keys_.former.has_value(); }
  // The unlock key it is sealed under now; empty: none.
  const std::string& unlock_key() const { return unlock_key_; }
  // Writes the file anew, durably, when `unlock_key` (empty: none) is another one and `version`,
  // that of the cluster object that has it, is later than what the file follows.
  // Begins the replacement of a sealed key that was once in the clear. During a replacement, the
  // file stays sealed.
  Status follow(const std::string& unlock_key, uint64_t version);
  // Drops the former key. All stores must be durable under the current one.
  Status finish_replacement();

 private:
  explicit DataKey(std::string path) : path_(std::move(path)) {}
  // Writes `next`, and then takes its value.
  Status change_to(const DataKey& next);

  std::string path_;
  crypto::StoreKeys keys_;
  uint64_t since_ = 0;
  std::string unlock_key_;
  bool stored_ = false;
  bool exposed_ = false;  // The current key is or was on the disk in the clear.
};

}  // namespace shoal::manager
