#include "worker/session/generation_fence.h"

#include "base/codec/bytes.h"
#include "base/codec/crc32c.h"
#include "base/types/error_reason.h"
#include "base/types/number.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

// The text is one line: the generation, each former manager, and a checksum of what precedes it.
std::string with_checksum(std::string_view fields) {
  return std::string(fields) + std::to_string(crc32c(as_bytes(fields))) + "\n";
}

}  // namespace

void GenerationFence::on_registered(std::optional<uint64_t> generation,
                                    const std::vector<HostPort>& managers) {
  lost_at_.reset();
  expired_ = false;
  confirmed_ = generation;
  if (generation) advance(*generation, managers);
}

void GenerationFence::on_lost(Instant now) {
  if (!lost_at_) lost_at_ = now;
}

void GenerationFence::advance(uint64_t generation, const std::vector<HostPort>& managers) {
  if (record_.generation && generation <= *record_.generation) return;
  if (record_.generation) record_.former_managers = managers;
  record_.generation = generation;
}

bool GenerationFence::tick(Instant now) {
  if (now < next_deadline()) return false;
  expired_ = true;
  return true;
}

bool GenerationFence::confirms_removal(const Error& error) const {
  if (error.reason != ErrorReason::kNodeRemoved) return false;
  const std::optional<uint64_t> generation = parse_number<uint64_t>(error.subject);
  if (!generation) return false;
  const uint64_t own = record_.generation.value_or(*generation);
  return *generation == own || (*generation > own && may_advance());
}

Instant GenerationFence::next_deadline() const {
  return lost_at_ && !expired_ ? *lost_at_ + kPatience : Instant::max();
}

std::string encode_generation(const GenerationFence::Record& record) {
  if (!record.generation) return "";
  std::string fields = std::to_string(*record.generation) + " ";
  for (const HostPort& manager : record.former_managers) fields += manager.str() + " ";
  return with_checksum(fields);
}

GenerationFence::Record decode_generation(std::string_view text) {
  const std::string_view fields = text.substr(0, text.rfind(' ') + 1);
  if (fields.empty() || text != with_checksum(fields)) return {};
  GenerationFence::Record out;
  for (const std::string_view field : split_words(fields)) {
    if (!out.generation) {
      out.generation = parse_number<uint64_t>(field).value_or(0);
    } else if (const auto manager = HostPort::parse(std::string(field))) {
      out.former_managers.push_back(*manager);
    }
  }
  return out;
}

}  // namespace shoal::worker
