#include "vxlan/filter/policy_flows.h"

#include <algorithm>

#include "vxlan/filter/elements.h"
#include "vxlan/filter/policy_table.h"

namespace shoal::vxlan {

Result<PolicyFlows> read_policy_flows(const NamespaceFd& overlay) {
  NetfilterSocket socket = SHOAL_TRY(NetfilterSocket::open(overlay));
  PolicyFlows out;
  for (const RecordSets& sets : kPolicyRecords) {
    for (const std::string_view name : {sets.with_ports.v4, sets.with_ports.v6, sets.other}) {
      const auto records = socket.records(kPolicyTable, name);
      if (!records && records.error().code == ErrorClass::kNotFound) return PolicyFlows{};
      if (!records) return records.error();
      out.full = out.full || records->size() >= kMaxPolicyRecords;
      for (const ElementRecord& record : *records) {
        std::optional<PolicyFlow> flow = parse_record_key(sets, record.key);
        if (!flow) continue;
        flow->count = record.packets;
        flow->age_ms =
            kPolicyRecordTimeoutMs - std::min<uint64_t>(record.expires_ms, kPolicyRecordTimeoutMs);
        out.flows.push_back(*std::move(flow));
      }
    }
  }
  return out;
}

}  // namespace shoal::vxlan
