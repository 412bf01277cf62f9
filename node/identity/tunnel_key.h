// This node's identity in tunnels: the secret half of its X25519 key, in <state dir>/tunnel.key (a
// frame, worker/sandbox/state/frame.h). The others know the public half from the node's record.
//
// It protects what is sent now and nothing that is stored, so a lost one costs no more than new
// handshakes: another is made, and the managers tell it to all.
#pragma once

#include <string>

#include "base/crypto/crypto.h"
#include "base/ports/ports.h"
#include "base/types/result.h"

namespace shoal::node {

std::string tunnel_key_file(const std::string& state_dir);

// kNotFound, kDataLoss (damaged), kUnimplemented (of a newer version).
Result<crypto::SecretKey> load_tunnel_key(const std::string& state_dir);

// Makes one where there is none, or a damaged one. An error: it cannot be read or written.
Result<crypto::SecretKey> load_or_make_tunnel_key(const std::string& state_dir, Rng& rng);

}  // namespace shoal::node
