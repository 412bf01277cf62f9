#include "manager/wire/store_wire.h"

#include <google/protobuf/arena.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>

#include "manager/wire/store_messages.h"
#include "model/wire/checks.h"
#include "model/wire/common_wire.h"

namespace shoal::manager::wire {
namespace {

// Of store.Snapshot.
constexpr uint32_t kVersionTag = 1 << 3;      // a number
constexpr uint32_t kObjectsTag = 2 << 3 | 2;  // of a length
// The cluster object remembers removed nodes; everything else is far smaller.
constexpr uint32_t kMaxObject = 64U << 20;
// Entries before this version may hold a requested MAC address that was never applied.
constexpr uint32_t kRequestedMacVersion = 9;

// Map entries in order, so that equal objects give equal bytes on every manager.
std::string serialize(const google::protobuf::Message& message) {
  std::string out;
  {
    google::protobuf::io::StringOutputStream stream(&out);
    google::protobuf::io::CodedOutputStream coded(&stream);
    coded.SetSerializationDeterministic(true);
    message.SerializeToCodedStream(&coded);
  }
  return out;
}

Status read(google::protobuf::Message& message, std::string_view bytes, const char* what) {
  if (bytes.size() <= INT32_MAX &&
      message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return ok_status();
  }
  return data_loss(std::string(what) + " of " + std::to_string(bytes.size()) +
                   " bytes cannot be read: it is damaged");
}

Error damaged(const char* what, const Error& error) {
  const std::string message = std::string(what) + " cannot be read: " + error.message;
  return error.code == ErrorClass::kUnimplemented ? unimplemented(message) : data_loss(message);
}

Status known_version(uint32_t version, uint32_t newest, const char* what) {
  if (version == 0) return data_loss(std::string(what) + " has no version: it is damaged");
  if (version <= newest) return ok_status();
  return unimplemented(std::string(what) + " has format version " + std::to_string(version) +
                       " and this shoald reads up to version " + std::to_string(newest) +
                       ": upgrade it to the version of the other managers");
}

// `record` and `whole` name the bytes in errors.
Result<Object> read_object(std::string_view bytes, const char* record, const char* whole) {
  // The messages of an endpoint or a task fit this block, which saves an allocation for each field.
  alignas(std::max_align_t) char block[4096];
  google::protobuf::Arena arena(block, sizeof block);
  auto& message = *google::protobuf::Arena::CreateMessage<store::Object>(&arena);
  SHOAL_TRY(read(message, bytes, record));
  auto object = from_wire(message);
  if (!object) return damaged(whole, object.error());
  return object;
}

}  // namespace

std::string encode_command(const Command& command) {
  store::Command message;
  message.set_version(command.version);
  for (const Ip& ip : command.avoided) message.add_avoided_addresses(ip.str());
  message.set_reuse_quarantined(command.reuse_quarantined);
  message.set_proposed_at(command.proposed_at.nanoseconds);
  message.set_seed(command.seed);
  message.set_request(command.request);
  message.set_since(command.since);
  put_operation(message, command.operation);
  return serialize(message);
}

Result<Command> decode_command(std::string_view bytes) {
  store::Command message;
  SHOAL_TRY(read(message, bytes, "a raft entry"));
  SHOAL_TRY(known_version(message.version(), state_version(), "a raft entry"));
  auto operation = operation_from_wire(message);
  if (!operation) return damaged("a raft entry", operation.error());
  if (!message.request().empty() && !is_id(message.request())) {
    return data_loss("a raft entry cannot be read: its request ID is invalid");
  }
  auto* const attach = std::get_if<AttachEndpoint>(&*operation);
  if (attach != nullptr && message.version() < kRequestedMacVersion) attach->spec.mac.reset();
  std::set<Ip> avoided;
  for (const std::string& text : message.avoided_addresses()) {
    const auto ip = Ip::parse(text);
    if (!ip) return data_loss("a raft entry cannot be read: an avoided address is invalid");
    avoided.insert(*ip);
  }
  return Command{{message.proposed_at()}, message.seed(),   std::move(*operation),
                 message.request(),       message.since(),  message.reuse_quarantined(),
                 std::move(avoided),      message.version()};
}

std::string encode_object(const Object& object) { return serialize(to_wire(object)); }

Result<Object> decode_object(std::string_view bytes) {
  return read_object(bytes, "a record", "a record");
}

Result<Object> decode_snapshot_record(std::string_view bytes) {
  return read_object(bytes, "a record of a snapshot", "a snapshot");
}

std::string encode_snapshot(const std::vector<Object>& objects) {
  store::Snapshot message;
  message.set_version(kSnapshotVersion);
  for (const Object& object : objects) *message.add_objects() = to_wire(object);
  return serialize(message);
}

std::string snapshot_head() { return encode_snapshot({}); }

void add_to_snapshot(std::string_view object, std::string& snapshot) {
  using google::protobuf::io::CodedOutputStream;
  constexpr size_t kMostVarintBytes = 5;
  // Not by a stream onto the string, which would fill all of its capacity for each object.
  uint8_t head[2 * kMostVarintBytes];
  uint8_t* end = CodedOutputStream::WriteTagToArray(kObjectsTag, head);
  end = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(object.size()), end);
  snapshot.append(reinterpret_cast<const char*>(head), static_cast<size_t>(end - head));
  snapshot.append(object);
}

Result<std::vector<Object>> decode_snapshot(std::string_view bytes) {
  std::vector<Object> out;
  const auto once = [&bytes] { return Result<std::string>(std::string(std::exchange(bytes, {}))); };
  SHOAL_TRY(decode_snapshot(once, [&out](Object object) { out.push_back(std::move(object)); }));
  return out;
}

namespace {

// The pieces as protobuf reads them.
class Pieces final : public google::protobuf::io::CopyingInputStream {
 public:
  explicit Pieces(std::function<Result<std::string>()> next) : next_(std::move(next)) {}
  int Read(void* buffer, int size) override {
    if (at_ == piece_.size()) {
      auto piece = next_();
      at_ = 0;
      piece_ = piece ? std::move(*piece) : std::string();
      if (!piece) error_ = piece.error();
    }
    if (error_) return -1;
    const size_t count = std::min(piece_.size() - at_, static_cast<size_t>(size));
    std::memcpy(buffer, piece_.data() + at_, count);
    at_ += count;
    return static_cast<int>(count);
  }
  const std::optional<Error>& error() const { return error_; }

 private:
  const std::function<Result<std::string>()> next_;
  std::string piece_;
  size_t at_ = 0;
  std::optional<Error> error_;
};

class SnapshotReader {
 public:
  explicit SnapshotReader(std::function<Result<std::string>()> next) : pieces_(std::move(next)) {}

  Result<bool> next(std::string& record) {
    while (true) {
      const Result<Field> field = read_field(record);
      if (const auto& error = pieces_.error()) return *error;
      if (!field) return field.error();
      if (*field == Field::kOther) continue;
      if (version_ == 0) return no_version();
      return *field == Field::kObject;
    }
  }

 private:
  enum class Field { kObject, kOther, kEnd };

  static Error no_version() { return data_loss("a snapshot has no version: it is damaged"); }

  Result<Field> read_field(std::string& record) {
    using google::protobuf::internal::WireFormatLite;
    // One for each field, or its bound on all bytes would be one on the snapshot.
    google::protobuf::io::CodedInputStream in(&stream_);
    const uint32_t tag = in.ReadTag();
    if (tag == 0 && in.ConsumedEntireMessage()) return Field::kEnd;
    if (tag == kVersionTag) {
      if (!in.ReadVarint32(&version_)) return data_loss("a snapshot is truncated");
      SHOAL_TRY(known_version(version_, kSnapshotVersion, "a snapshot"));
      return Field::kOther;
    }
    if (tag != kObjectsTag) {
      if (WireFormatLite::SkipField(&in, tag)) return Field::kOther;
      return data_loss("a snapshot cannot be read: it is damaged");
    }
    if (version_ == 0) return no_version();
    uint32_t size = 0;
    if (!in.ReadVarint32(&size) || size > kMaxObject ||
        !in.ReadString(&record, static_cast<int>(size))) {
      return data_loss("a snapshot is truncated");
    }
    return Field::kObject;
  }

  Pieces pieces_;
  google::protobuf::io::CopyingInputStreamAdaptor stream_{&pieces_};
  uint32_t version_ = 0;
};

}  // namespace

NextRecord snapshot_records(std::function<Result<std::string>()> next) {
  return [reader = std::make_shared<SnapshotReader>(std::move(next))](std::string& record) {
    return reader->next(record);
  };
}

Status decode_snapshot(const std::function<Result<std::string>()>& next,
                       const std::function<void(Object)>& visit) {
  SnapshotReader reader(next);
  std::string record;
  while (SHOAL_TRY(reader.next(record))) visit(SHOAL_TRY(decode_snapshot_record(record)));
  return ok_status();
}

}  // namespace shoal::manager::wire
