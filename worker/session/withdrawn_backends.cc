#include "worker/session/withdrawn_backends.h"

#include <string>

namespace shoal::worker {

const NetworkId& withdrawal_table() {
  static const NetworkId kTable(std::string(kIdLength - 5, '0') + "tasks");
  return kTable;
}

Bytes encode_withdrawal(const Withdrawal& withdrawal) {
  ByteWriter out;
  out.u8(static_cast<uint8_t>(withdrawal.kind));
  out.u8(withdrawal.confirmed ? 1 : 0);
  out.u32(static_cast<uint32_t>(withdrawal.exit_code));
  return out.take();
}

std::optional<Withdrawal> decode_withdrawal(ByteView value) {
  ByteReader in(value);
  Withdrawal out;
  out.kind = static_cast<Withdrawal::Kind>(in.u8());
  out.confirmed = (in.u8() & 1U) != 0;
  out.exit_code = static_cast<int32_t>(in.u32());
  if (!in.ok() || out.kind > Withdrawal::Kind::kFailed) return std::nullopt;
  return out;
}

void WithdrawnBackends::set(const WithdrawalKey& key, const std::optional<Withdrawal>& withdrawal) {
  const auto masked = masked_.find(key.second);
  if (masked != masked_.end() && masked->second.listed.node == key.first) {
    masked->second.expired = !withdrawal;
    const Withdrawal& known = withdrawals_.at(key);
    if (!withdrawal && known.confirmed && known.has_ended()) return;
  }
  if (withdrawal && withdrawal->kind != Withdrawal::Kind::kRevoked) {
    withdrawals_[key] = *withdrawal;
  } else {
    withdrawals_.erase(key);
  }
}

std::optional<ServiceView::Backend> WithdrawnBackends::mask(const Backend& listed) {
  if (!withdrawals_.contains({listed.node, listed.task})) {
    masked_.erase(listed.task);
    return std::nullopt;
  }
  masked_[listed.task].listed = listed;
  return Backend{listed.task, listed.node, {}, listed.weight, true};
}

void WithdrawnBackends::unlist(const Backend& backend) {
  const auto masked = masked_.extract(backend.task);
  if (!masked.empty() && masked.mapped().expired) withdrawals_.erase({backend.node, backend.task});
}

ServiceView::Backend WithdrawnBackends::listed(const Backend& backend) const {
  const auto masked = masked_.find(backend.task);
  return masked == masked_.end() ? backend : masked->second.listed;
}

}  // namespace shoal::worker
