// Copies one directory or file over a stream between nodes, as an archive of GNU tar. The copy
// keeps owners, modes, times, hard links, holes and extended attributes.
//
// ACLs travel as the attributes that the kernel stores, which have numeric IDs. With --acls, tar
// would write account names, and two hosts often give one name different numbers.
//
// Thread rule: any thread that may block.
#pragma once

#include <atomic>
#include <cstdint>
#include <stop_token>
#include <string>

#include "base/runtime/node_streams.h"

namespace shoal::node {

struct StorageChannel {
  // These two fail with kDataLoss, which says that the cause is the network or the other node.
  Status send(std::string_view message) const;
  Result<std::string> receive() const;

  NodeStream& stream;
  std::atomic<uint64_t>& bytes;  // counts the archives' bytes
  std::stop_token stop;
};

// An empty message ends the archive. Any warning of tar is an error, because tar only warns when it
// cannot read or store an attribute.
Status send_archive(const std::string& path, const StorageChannel& channel);
// A directory's files and attributes become those of `directory`. A file becomes its only entry.
Status receive_archive(const std::string& directory, const StorageChannel& channel);

// Returns a text that is equal for a faithful copy. It covers FileTree::listing, the owner and mode
// of `path` itself, ACLs, capabilities, and the attributes of users and administrators.
Result<std::string> storage_digest(const std::string& path, const std::stop_token& stop);

}  // namespace shoal::node
