#include "node/identity/identity.h"

#include <filesystem>

#include "base/codec/shell_word.h"
#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "node/identity/host_record.h"
#include "node/identity/live_files.h"
#include "node/identity/tunnel_key.h"
#include "node/membership/member.h"

namespace shoal::node {
namespace {

constexpr size_t kMaxPem = 64U << 10;
constexpr size_t kMaxManagers = 64;
constexpr size_t kMaxName = 260;  // of an interface, an address or a DNS name with its port
constexpr size_t kMaxFile = 1U << 20;
constexpr uint8_t kProtectedManager = 3;  // The roles 1 and 2 are worker and manager.

std::string state_file(const std::string& state_dir) { return state_dir + "/node.state"; }

void put(ByteWriter& out, const HostPort& address) {
  out.ip(address.ip);
  out.u16(address.port);
}

HostPort get_host_port(ByteReader& in) {
  HostPort out;
  out.ip = in.ip();
  out.port = in.u16();
  return out;
}

void put(ByteWriter& out, const AddressOrigin& origin) {
  for (const bool flag : {origin.known, origin.automatic, origin.fallback}) out.u8(flag ? 1 : 0);
  out.text(origin.interface);
  out.u8(origin.prefix_length);
  out.ip(origin.first);
  out.text(origin.setting);
}

AddressOrigin get_origin(ByteReader& in) {
  AddressOrigin out;
  for (bool* flag : {&out.known, &out.automatic, &out.fallback}) *flag = in.u8() != 0;
  out.interface = in.text(kMaxName);
  out.prefix_length = in.u8();
  out.first = in.ip();
  out.setting = in.text(kMaxName);
  return out;
}

// shoald removes the cluster's files when it starts without an identity, so they move too.
std::string lost_identity_remedy(const Paths& paths) {
  const std::string aside = as_shell_word(aside_path(paths.state_dir + "/node"));
  std::string files;
  for (const std::string& file :
       {state_file(paths.state_dir), paths.state_dir + "/attachments", paths.manager_dir()}) {
    std::error_code error;
    if (std::filesystem::exists(file, error)) files += as_shell_word(file) + " ";
  }
  return "restore it from a backup, or run `mkdir " + aside + "` and `mv " + files + aside +
         "`, start shoald, and join the cluster again (on the only manager, restore a backup of "
         "the cluster); volumes and standalone containers are kept";
}

// Every start comes here, and must also succeed on a full or read-only disk.
Status update_pem_file(const std::string& path, const std::string& content, unsigned mode) {
  const Result<std::string> found = read_file(path, kMaxPem);
  std::error_code error;
  const auto found_mode = static_cast<unsigned>(std::filesystem::status(path, error).permissions());
  if (found && *found == content && found_mode == mode) return ok_status();
  return write_file_atomic(path, content, mode);
}

}  // namespace

Bytes encode_identity(const Identity& live) {
  const Identity identity = live.as_stored();
  ByteWriter out;
  out.text(identity.node.str());
  out.text(identity.cluster.str());
  out.u8(identity.is_protected() ? kProtectedManager : identity.is_manager() ? 2 : 1);
  if (identity.is_protected()) out.text(identity.sealed_key);
  put(out, identity.advertise);
  put(out, identity.listen);
  out.ip(identity.data_path);
  out.u16(identity.data_path_port);
  out.u16(identity.gossip_port);
  out.text(identity.certificate);
  out.text(identity.private_key);
  out.text(identity.root_certificate);
  const size_t managers = std::min(identity.managers.size(), kMaxManagers);
  out.varint(managers);
  for (size_t i = 0; i < managers; ++i) put(out, identity.managers[i]);
  put(out, identity.advertise_origin);
  put(out, identity.listen_origin);
  put(out, identity.data_path_origin);
  if (!identity.is_protected() && identity.advertise_name.empty() &&
      identity.manager_names.empty()) {
    return worker::encode_frame({kIdentityKind.magic, 2, kIdentityKind.noun}, out.view());
  }
  out.text(identity.advertise_name);
  for (const std::string& name : identity.manager_names) out.text(name);
  if (identity.is_protected()) return worker::encode_frame(kIdentityKind, out.view());
  return worker::encode_frame({kIdentityKind.magic, 3, kIdentityKind.noun}, out.view());
}

Result<Identity> decode_identity(ByteView file, const std::string& path) {
  const Bytes payload = SHOAL_TRY(worker::decode_frame(kIdentityKind, file, path));
  ByteReader in(payload);
  Identity out;
  const std::string node = in.text(kIdLength);
  const std::string cluster = in.text(kIdLength);
  if (!is_id(node) || !is_id(cluster)) in.fail();
  out.node = NodeId(node);
  out.cluster = ClusterId(cluster);
  const uint8_t role = in.u8();
  if (role < 1 || role > kProtectedManager) in.fail();
  out.role = role == 1 ? manager::Role::kWorker : manager::Role::kManager;
  if (role == kProtectedManager) out.sealed_key = in.text(kMaxPem);
  out.advertise = get_host_port(in);
  out.listen = get_host_port(in);
  out.data_path = in.ip();
  out.data_path_port = in.u16();
  out.gossip_port = in.u16();
  out.certificate = in.text(kMaxPem);
  out.private_key = in.text(kMaxPem);
  out.root_certificate = in.text(kMaxPem);
  if (role == kProtectedManager) {
    out.worker_certificate = out.certificate;
    out.worker_key = out.private_key;
  }
  const uint64_t managers = in.varint();
  if (managers > kMaxManagers) in.fail();
  for (uint64_t i = 0; i < managers && in.ok(); ++i) out.managers.push_back(get_host_port(in));
  if (in.remaining() > 0) {
    out.advertise_origin = get_origin(in);
    out.listen_origin = get_origin(in);
    out.data_path_origin = get_origin(in);
  }
  if (in.remaining() > 0) out.advertise_name = in.text(kMaxName);
  while (in.ok() && in.remaining() > 0) out.manager_names.push_back(in.text(kMaxName));
  if (!in.done()) return data_loss(path + " has a valid checksum but invalid content");
  return out;
}

manager::IdentityFiles identity_files(const std::string& state_dir) {
  return {state_dir + "/node.crt", state_dir + "/node.key", state_dir + "/root.crt"};
}

Status repair_identity(const Paths& paths) {
  const auto is_present = [](const std::string& file) {
    std::error_code error;
    return std::filesystem::exists(file, error);
  };
  const std::string path = state_file(paths.state_dir);
  const membership::IdentityEvidence found{
      .identity = is_present(path),
      .unfinished = is_present(paths.unfinished()),
      .attachments = is_present(paths.state_dir + "/attachments"),
      .manager_state = is_present(paths.manager_dir() + "/raft_member")};
  if (!membership::expects_identity(found)) return ok_status();
  const Result<std::string> repaired = MirroredFile(path).repair([&](const std::string& content) {
    return status_of(decode_identity(as_bytes(content), path));
  });
  if (repaired) return ok_status();
  const Error& error = repaired.error();
  const bool missing = error.code == ErrorClass::kNotFound;
  if (!missing && error.code != ErrorClass::kDataLoss) return error;
  return data_loss((missing ? path + " (the identity of this node) is missing" : error.message) +
                   ", and has no usable copy: " + lost_identity_remedy(paths));
}

Result<Identity> load_identity(const std::string& state_dir) {
  const std::string path = state_file(state_dir);
  const std::string file = SHOAL_TRY(read_file(path, kMaxFile));
  return decode_identity(as_bytes(file), path);
}

Status write_identity_files(const std::string& state_dir, const Identity& identity) {
  const manager::IdentityFiles files = identity_files(state_dir);
  const Identity stored = identity.as_stored();
  SHOAL_TRY(update_pem_file(files.root_certificate, stored.root_certificate, 0644));
  SHOAL_TRY(update_pem_file(files.private_key, stored.private_key, 0600));
  SHOAL_TRY(update_pem_file(files.certificate, stored.certificate, 0644));
  return set_live_identity(identity);
}

Status remove_damaged_identities(const std::string& state_dir) {
  const std::string damaged = state_file(state_dir) + ".damaged";
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(state_dir, error)) {
    const std::string path = state_dir + "/" + entry.path().filename().string();
    // These are the names that aside_path() gives.
    const bool numbered = path.starts_with(damaged + ".") &&
                          path.find_first_not_of("0123456789", damaged.size() + 1) == path.npos;
    if (path == damaged || numbered) SHOAL_TRY(remove_file(path));
  }
  return ok_status();
}

Status save_identity(const std::string& state_dir, const Identity& identity) {
  SHOAL_TRY(MirroredFile(state_file(state_dir)).write(as_text(encode_identity(identity))));
  return write_identity_files(state_dir, identity);
}

void remove_identity(const std::string& state_dir) {
  const manager::IdentityFiles files = identity_files(state_dir);
  // node.state first, after its copy: without it the rest is only rubbish.
  for (const std::string& file :
       {MirroredFile::copy_of(state_file(state_dir)), state_file(state_dir),
        tunnel_key_file(state_dir), host_record_file(state_dir), Paths{state_dir}.known_addresses(),
        files.private_key, files.certificate, files.root_certificate}) {
    const Status removed = remove_file(file);
    if (!removed)
      log::error("node", "cannot remove this node's identity error={}", removed.error().message);
  }
}

}  // namespace shoal::node
