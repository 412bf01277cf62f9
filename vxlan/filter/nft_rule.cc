#include "vxlan/filter/nft_rule.h"

namespace shoal::vxlan::nft {

Rule& Rule::add(Step step) {
  steps_.push_back(std::move(step));
  return *this;
}

Rule& Rule::family(Family family) { return is(kNfproto, nfproto(family)); }
Rule& Rule::protocol(uint8_t number) { return is(kL4proto, number); }

Rule& Rule::is(Field field, Value value) { return add(Compare{field, true, std::move(value), {}}); }

Rule& Rule::is_not(Field field, Value value) {
  return add(Compare{field, false, std::move(value), {}});
}

Rule& Rule::masked(Field field, uint32_t mask, uint32_t value) {
  return add(Compare{field, true, value, mask});
}

Rule& Rule::masked_not(Field field, uint32_t mask, uint32_t value) {
  return add(Compare{field, false, value, mask});
}

Rule& Rule::has(Field field, uint32_t bits) { return masked_not(field, bits, 0); }

Rule& Rule::within(Field field, const Prefix& prefix) {
  const Ip ones = Ip::from_number(prefix.ip.family(), ~static_cast<unsigned __int128>(0));
  return add(Compare{field, true, prefix.first(), Prefix{ones, prefix.length}.first()});
}

Rule& Rule::within(Field field, const Mac& first, const Mac& mask) {
  return add(Compare{field, true, first, mask});
}

Rule& Rule::outside(Field field, uint32_t first, uint32_t last) {
  return add(InRange{field, false, first, last});
}

Rule& Rule::one_of(Field field, std::vector<Value> values) {
  return add(InList{field, true, std::move(values)});
}

Rule& Rule::none_of(Field field, std::vector<Value> values) {
  return add(InList{field, false, std::move(values)});
}

Rule& Rule::in(Key key, std::string_view set) {
  return add(InSet{std::move(key), true, std::string(set)});
}

Rule& Rule::not_in(Key key, std::string_view set) {
  return add(InSet{std::move(key), false, std::string(set)});
}

Rule& Rule::set(Field field, Value value) { return set_from(field, std::move(value)); }
Rule& Rule::set_from(Field field, Source source) { return add(Assign{field, std::move(source)}); }

Rule& Rule::update(Key key, std::string_view set) {
  return add(Remember{std::move(key), std::string(set)});
}

Rule& Rule::add_to(Key key, std::string_view set) {
  return add(Remember{std::move(key), std::string(set), false});
}

Rule& Rule::update_map(Blended key, std::string_view map) {
  return add(RememberOriginal{std::move(key), std::string(map)});
}

Rule& Rule::count(std::string_view counter) { return add(Count{std::string(counter)}); }
Rule& Rule::notrack() { return add(Action::kNotrack); }
Rule& Rule::tproxy(const Ip& address, uint16_t port) { return add(Tproxy{address, port}); }

Rule& Rule::clamp_mss(std::optional<uint16_t> mss) {
  protocol(kTcp).masked(kTcpFlags, kSyn | kReset, kSyn);
  return mss ? set(kTcpMss, *mss) : set_from(kTcpMss, Copied{kRouteMss, {}});
}

Rule& Rule::accept() { return add(Action::kAccept); }
Rule& Rule::drop() { return add(Action::kDrop); }
Rule& Rule::leave() { return add(Action::kReturn); }
Rule& Rule::jump(std::string_view chain) { return add(Enter{std::string(chain), true}); }
Rule& Rule::go_to(std::string_view chain) { return add(Enter{std::string(chain), false}); }

Rule& Rule::vmap(Field field, std::string_view map) {
  return add(Dispatch{field, std::string(map), {}});
}

Rule& Rule::vmap(Field field, std::vector<std::pair<uint32_t, std::string>> chains) {
  return add(Dispatch{field, {}, std::move(chains)});
}

Rule& Rule::masquerade() { return add(Action::kMasquerade); }

Rule& Rule::snat(Family family, Source address) {
  return add(Nat{false, family, std::move(address), false});
}

Rule& Rule::dnat(Family family, Source address) {
  return add(Nat{true, family, std::move(address), false});
}

Rule& Rule::dnat_with_port(const Ip& address, uint16_t port) {
  return add(Nat{true, address.family(), Value(address), true, port});
}

Rule& Rule::dnat_with_port(Family family, Mapped address_and_port) {
  return add(Nat{true, family, std::move(address_and_port), true});
}

Rule& Rule::reject_with_reset() { return add(Action::kRejectWithReset); }
Rule& Rule::reject_port() { return add(Action::kRejectPort); }
Rule& Rule::reject_no_route() { return add(Action::kRejectNoRoute); }

}  // namespace shoal::vxlan::nft
