#include "model/wire/copy_wire.h"

#include "model/wire/checks.h"

namespace shoal::manager::wire {

copies::DataCopy to_wire(const DataCopy& copy) {
  copies::DataCopy out;
  out.set_name(copy.name);
  out.set_state(static_cast<copies::DataCopy::State>(copy.state));
  out.set_since(copy.since.nanoseconds);
  out.set_moved_to(copy.moved_to.str());
  out.set_original(copy.original);
  out.set_only_mark(copy.only_mark);
  return out;
}

Result<DataCopy> from_wire(const copies::DataCopy& message) {
  constexpr size_t kMaxCopyName = 4096;  // PATH_MAX
  if (!copies::DataCopy::State_IsValid(message.state())) {
    return invalid_argument("a copy has a state that this version does not know");
  }
  DataCopy out;
  out.name = SHOAL_TRY(text(message.name(), "the name of a copy", kMaxCopyName));
  out.state = static_cast<CopyState>(message.state());
  out.since = {message.since()};
  out.moved_to = SHOAL_TRY(optional_id<NodeId>(message.moved_to()));
  out.original = SHOAL_TRY(text(message.original(), "the name of a copy", kMaxCopyName));
  out.only_mark = message.only_mark();
  return out;
}

CopyMessages to_wire(const std::vector<DataCopy>& report) {
  CopyMessages out;
  for (const DataCopy& copy : report) *out.Add() = to_wire(copy);
  return out;
}

Result<std::vector<DataCopy>> from_wire(const CopyMessages& messages) {
  return list<DataCopy>(messages, "copies", kMaxReportedCopies,
                        [](const copies::DataCopy& each) { return from_wire(each); });
}

copies::NodeCopies to_wire(const NodeCopies& report) {
  copies::NodeCopies out;
  out.set_node_id(report.node.str());
  *out.mutable_copies() = to_wire(report.copies);
  out.set_version(report.version);
  put_unknown(report.unknown, out);
  return out;
}

Result<NodeCopies> from_wire(const copies::NodeCopies& message) {
  NodeCopies out;
  out.node = SHOAL_TRY(NodeId::parse(message.node_id()));
  out.copies = SHOAL_TRY(from_wire(message.copies()));
  out.version = message.version();
  out.unknown = SHOAL_TRY(unknown_of(message));
  return out;
}

}  // namespace shoal::manager::wire
