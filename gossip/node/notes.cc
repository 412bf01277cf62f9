// Notes: small messages from one member's application to another's, without retries.
#include "gossip/node/core.h"

namespace shoal::gossip {
namespace {

constexpr size_t kNoteRelays = 2;
// A connection to an unreachable member stays open until its timeout.
constexpr size_t kMaxNoteStreams = 8;

}  // namespace

void Core::send_note(const NodeId& to, Bytes body, bool every_route) {
  const std::optional<HostPort> address = swim_.address_of(to);
  if (!address || !swim_.is_live(to) || body.size() > kMaxNoteSize) return;
  const Note note{config_.self, to, std::move(body)};
  send(*address, {note});
  if (!every_route) return;
  std::vector<NodeId> relays = swim_.random_live(kNoteRelays + 1);
  std::erase(relays, to);
  if (relays.size() > kNoteRelays) relays.pop_back();
  for (const NodeId& relay : relays) {
    if (const auto via = swim_.address_of(relay)) send(*via, {note});
  }
  if (note_streams_.size() >= kMaxNoteStreams) return;
  Packer question(swim_.head(), kMaxFrame - kSealOverhead);
  question.add(encode_message(note));
  note_streams_.insert(next_exchange_);
  effects_.exchanges.push_back(
      {next_exchange_++, *address, swim_.peer(to), std::move(question.take().front())});
}

void Core::receive_note(const NodeId& sender, const Note& note) {
  if (note.target == config_.self) {
    if (const std::optional<BeaconNote> beacons = decode_beacon_note(note.body)) {
      relay_search_.answered(note.origin, beacons->number, beacons->kept_until);
    } else if (swim_.is_live(note.origin)) {
      effects_.notes.push_back(note);
    }
    return;
  }
  // A note is relayed only once, so it cannot loop.
  if (note.origin != sender || note.target == sender || !swim_.is_live(note.target)) return;
  if (const auto address = swim_.address_of(note.target)) send(*address, {note});
}

}  // namespace shoal::gossip
