// Identity: who this node is, on disk.
//
// <state dir>/node.state, a frame (worker/sandbox/state/frame.h), is the truth and the commit point
// of init and join: a host that has it is a node. The PEM files beside it (node.crt, node.key,
// root.crt) are written from it for other programs; they may be lost or half renewed without harm.
// The daemon's connections use live_files.h. node.state is a MirroredFile.
#pragma once

#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "model/security/credentials.h"
#include "node/membership/identity.h"
#include "node/paths.h"
#include "worker/sandbox/state/frame.h"

namespace shoal::node {

// Version 2 appends the origins of the addresses, and version 3 the DNS names. A node without
// names writes version 2. Version 4 is for a manager that stores a worker's certificate, and has
// the role 3, which the sealed key follows.
inline constexpr worker::FrameKind kIdentityKind{
    {'S', 'H', 'I', 'D'}, 4, "the identity of this node"};

Bytes encode_identity(const Identity& live);
Result<Identity> decode_identity(ByteView file, const std::string& path);

manager::IdentityFiles identity_files(const std::string& state_dir);

// Restores a damaged or lost node.state from its copy. Without a usable copy it changes nothing,
// and returns kDataLoss with the commands that let the host start outside any cluster.
Status repair_identity(const Paths& paths);
// kNotFound: this host is not a node.
Result<Identity> load_identity(const std::string& state_dir);
// Replaces node.state, then the PEM files.
Status save_identity(const std::string& state_dir, const Identity& identity);
Status write_identity_files(const std::string& state_dir, const Identity& identity);
// Removes the damaged files that repairs of node.state have kept, with the keys in them.
Status remove_damaged_identities(const std::string& state_dir);
// The tunnel key (tunnel_key.h) too.
void remove_identity(const std::string& state_dir);

}  // namespace shoal::node
