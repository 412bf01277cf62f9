// The linker redirects a few functions of the product to this file (--wrap, see CMakeLists.txt).
// The product thus needs no virtual call or counter for the simulator's sake.
//
//   - A Strand runs its work and timers in virtual time.
//   - The log goes to the run's trace.
//   - Health warnings belong to the simulated process that raises them.
//   - Each list that the Store returns costs CPU time for each of its objects.
//   - So does each task that is looked up, which stands for the work on that task.
//   - The small files of a manager are on its simulated disk.
//   - X25519 is an exclusive or. The beacons of 1,000 hosts need a million key agreements.
//   - A sealed text stays readable. Its tag is a checksum, which still refuses a wrong key.
#include <algorithm>
#include <array>
#include <cstring>
#include <functional>
#include <vector>

#include "base/codec/crc32c.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/runtime/health.h"
#include "base/runtime/log.h"
#include "manager/store/store.h"
#include "tests/sim/cluster/engine/process.h"
#include "tests/sim/cluster/fakes/state_files.h"

namespace shoal::cluster_sim {

using manager::Store;

// A pointer to a method marks a virtual one with an odd value, so its hook needs an even address.
#define SHOAL_METHOD [[gnu::aligned(2)]]

// A method's first parameter is its object. The names are the mangled names of the originals.
void strand_post(Strand* strand, Job work) asm("__wrap__ZN5shoal6Strand4postESt8functionIFvvEE");
SHOAL_METHOD void strand_post(Strand* strand, Job work) {
  Process::of(*strand).post(std::move(work));
}

std::unique_ptr<Timer> strand_timer(Strand* strand) asm("__wrap__ZN5shoal6Strand10make_timerEv");
SHOAL_METHOD std::unique_ptr<Timer> strand_timer(Strand* strand) {
  return Process::of(*strand).make_timer();
}

bool log_enabled(log::Level level) asm("__wrap__ZN5shoal3log7enabledENS0_5LevelE");
bool log_enabled(log::Level /*level*/) {
  return Process::running() != nullptr && Process::running()->world().tracing();
}

void log_line(log::Level, std::string_view, std::string_view, std::format_args) asm(
    "__wrap__ZN5shoal3log15write_formattedENS0_5LevelESt17basic_string_viewIcSt11char_traitsIcEE"
    "S5_St17basic_format_argsISt20basic_format_contextINSt8__format10_Sink_iterIcEEcEE");
void log_line(log::Level level, std::string_view component, std::string_view pattern,
              std::format_args arguments) {
  if (!log_enabled(level)) return;
  const Process& process = *Process::running();
  process.world().trace(process.name(),
                        format("{} {}", component, format_arguments(pattern, arguments)));
}

void set_health(health::Source*, std::vector<HealthWarning>) asm(
    "__wrap__ZN5shoal6health6Source3setESt6vectorINS_13HealthWarningESaIS3_EE");
SHOAL_METHOD void set_health(health::Source* source, std::vector<HealthWarning> warnings) {
  if (Process* const process = Process::running())
    process->set_warnings(source, std::move(warnings));
}

Result<std::string> real_read(const std::string&, size_t) asm(
    "__real__ZN5shoal9read_fileERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEEm");
Result<std::string> wrap_read(const std::string&, size_t) asm(
    "__wrap__ZN5shoal9read_fileERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEEm");
Result<std::string> wrap_read(const std::string& path, size_t max_size) {
  const StateFiles* const files = StateFiles::holding(path);
  return files != nullptr ? files->read(path) : real_read(path, max_size);
}

Status write_file(const std::string&, std::string_view, unsigned, Outlives) asm(
    "__wrap__ZN5shoal17write_file_atomicERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE"
    "St17basic_string_viewIcS3_EjNS_8OutlivesE");
Status write_file(const std::string& path, std::string_view content, unsigned /*mode*/,
                  Outlives /*outlives*/) {
  StateFiles* const files = StateFiles::holding(path);
  SHOAL_CHECK(files != nullptr, "a simulated daemon writes a real file");
  return files->write(path, content);
}

Status delete_file(const std::string&) asm(
    "__wrap__ZN5shoal11remove_fileERKNSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE");
Status delete_file(const std::string& path) {
  StateFiles* const files = StateFiles::holding(path);
  SHOAL_CHECK(files != nullptr, "a simulated daemon removes a real file");
  return files->remove(path);
}

constexpr size_t kKeyBytes = 32;

int public_key(uint8_t*, const uint8_t*) asm("__wrap_crypto_scalarmult_curve25519_base");
int public_key(uint8_t* out, const uint8_t* secret) {
  std::copy_n(secret, kKeyBytes, out);
  return 0;
}

int shared_key(uint8_t*, const uint8_t*, const uint8_t*) asm("__wrap_crypto_scalarmult_curve25519");
int shared_key(uint8_t* out, const uint8_t* secret, const uint8_t* peer) {
  std::transform(secret, secret + kKeyBytes, peer, out, std::bit_xor<uint8_t>());
  return 0;
}

using Length = unsigned long long;  // libsodium's
using SealTag = std::array<uint32_t, 4>;
static_assert(sizeof(SealTag) == crypto::kTagSize);

SealTag seal_tag(ByteView text, ByteView associated, const uint8_t* nonce, const uint8_t* key) {
  return {crc32c(text), crc32c(associated), crc32c(ByteView(nonce, sizeof(crypto::Nonce))),
          crc32c(ByteView(key, kKeyBytes))};
}

int seal_text(uint8_t*, Length*, const uint8_t*, Length, const uint8_t*, Length, const uint8_t*,
              const uint8_t*,
              const uint8_t*) asm("__wrap_crypto_aead_xchacha20poly1305_ietf_encrypt");
int seal_text(uint8_t* out, Length* out_size, const uint8_t* text, Length size,
              const uint8_t* associated, Length associated_size, const uint8_t* /*unused*/,
              const uint8_t* nonce, const uint8_t* key) {
  const SealTag tag = seal_tag({text, size}, {associated, associated_size}, nonce, key);
  if (size > 0) std::memmove(out, text, size);
  std::memcpy(out + size, tag.data(), sizeof tag);
  if (out_size != nullptr) *out_size = size + sizeof tag;
  return 0;
}

int open_text(uint8_t*, Length*, uint8_t*, const uint8_t*, Length, const uint8_t*, Length,
              const uint8_t*,
              const uint8_t*) asm("__wrap_crypto_aead_xchacha20poly1305_ietf_decrypt");
int open_text(uint8_t* out, Length* out_size, uint8_t* /*unused*/, const uint8_t* sealed,
              Length sealed_size, const uint8_t* associated, Length associated_size,
              const uint8_t* nonce, const uint8_t* key) {
  if (sealed_size < sizeof(SealTag)) return -1;
  const size_t size = sealed_size - sizeof(SealTag);
  const SealTag tag = seal_tag({sealed, size}, {associated, associated_size}, nonce, key);
  if (std::memcmp(sealed + size, tag.data(), sizeof tag) != 0) return -1;
  if (size > 0) std::memmove(out, sealed, size);
  if (out_size != nullptr) *out_size = size;
  return 0;
}

const manager::Task* real_task(const Store*, const manager::TaskId&) asm(
    "__real__ZNK5shoal7manager5Store4taskERKNS_8StrongIdINS0_7TaskTagEEE");
const manager::Task* wrap_task(const Store*, const manager::TaskId&) asm(
    "__wrap__ZNK5shoal7manager5Store4taskERKNS_8StrongIdINS0_7TaskTagEEE");
SHOAL_METHOD const manager::Task* wrap_task(const Store* store, const manager::TaskId& id) {
  Process::charge(Work::kTaskVisit);
  return real_task(store, id);
}

template <typename List>
List charged(List list) {
  Process::charge(Work::kObject, list.size());
  return list;
}

// NOLINTBEGIN(bugprone-macro-parentheses): the arguments are types and names.
#define SHOAL_CHARGE_ALL(Item, name, symbol)                                \
  std::vector<const Item*> real_##name(const Store*) asm("__real_" symbol); \
  std::vector<const Item*> wrap_##name(const Store*) asm("__wrap_" symbol); \
  SHOAL_METHOD std::vector<const Item*> wrap_##name(const Store* store) {   \
    return charged(real_##name(store));                                     \
  }
#define SHOAL_CHARGE_SOME(Item, name, Key, symbol)                                        \
  std::vector<const Item*> real_##name(const Store*, const Key&) asm("__real_" symbol);   \
  std::vector<const Item*> wrap_##name(const Store*, const Key&) asm("__wrap_" symbol);   \
  SHOAL_METHOD std::vector<const Item*> wrap_##name(const Store* store, const Key& key) { \
    return charged(real_##name(store, key));                                              \
  }
// NOLINTEND(bugprone-macro-parentheses)

SHOAL_CHARGE_ALL(manager::Node, nodes, "_ZNK5shoal7manager5Store5nodesEv")
SHOAL_CHARGE_ALL(manager::Service, services, "_ZNK5shoal7manager5Store8servicesEv")
SHOAL_CHARGE_ALL(manager::Network, networks, "_ZNK5shoal7manager5Store8networksEv")
SHOAL_CHARGE_ALL(manager::Endpoint, endpoints, "_ZNK5shoal7manager5Store9endpointsEv")
SHOAL_CHARGE_SOME(manager::Task, tasks_of, manager::ServiceId,
                  "_ZNK5shoal7manager5Store8tasks_ofERKNS_8StrongIdINS0_10ServiceTagEEE")
SHOAL_CHARGE_SOME(manager::Task, tasks_of_node, NodeId,
                  "_ZNK5shoal7manager5Store13tasks_of_nodeERKNS_8StrongIdINS_7NodeTagEEE")
SHOAL_CHARGE_SOME(manager::Endpoint, endpoints_of, NetworkId,
                  "_ZNK5shoal7manager5Store12endpoints_ofERKNS_8StrongIdINS_10NetworkTagEEE")
SHOAL_CHARGE_SOME(manager::Endpoint, endpoints_of_node, NodeId,
                  "_ZNK5shoal7manager5Store17endpoints_of_nodeERKNS_8StrongIdINS_7NodeTagEEE")

}  // namespace shoal::cluster_sim
