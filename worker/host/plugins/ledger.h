// Ledger: what network plugins hold for this host, and how each of it is given back.
//
// An entry is written down before a plugin makes what it is about, with the calls that take that
// back. So after a crash an entry whose network or endpoint is not there is a debt, and paid. (What
// a pool is called is known only once a plugin gave it: one asked for at the very moment of a crash
// stays the plugin's.) Codec: one frame, every list bounded. Version 2 appends
// the endpoints that need the gwbridge. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "worker/host/plugins/join_answer.h"
#include "worker/host/plugins/messages.h"
#include "worker/sandbox/state/frame.h"

namespace shoal::worker::plugin {

struct Entry {
  std::vector<Call> undo;   // in the order in which they are made
  std::vector<Pool> pools;  // of a network with an IPAM plugin
  std::string ipam;         // that plugin
  JoinAnswer answer;        // of an endpoint

  friend bool operator==(const Entry&, const Entry&) = default;
};

// By the id of the network or endpoint.
using Ledger = std::map<std::string, Entry>;

inline constexpr FrameKind kLedgerKind{{'S', 'H', 'P', 'L'}, 2, "the plugin allocation journal"};

Bytes encode_ledger(const Ledger& ledger);
Result<Ledger> decode_ledger(ByteView file, const std::string& path);

}  // namespace shoal::worker::plugin
