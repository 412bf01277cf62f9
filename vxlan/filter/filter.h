// Writes Shoal's nftables tables into a namespace, and reads them back, by netlink. Every write is
// one transaction. Nothing here reads a table that is not Shoal's. Each call opens its own socket,
// so any thread may call at any time.
//
// A "listing" is an opaque fingerprint (nft_listing.h) that changes when another process changes
// the table. It is empty when the table does not exist.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "vxlan/filter/barrier.h"
#include "vxlan/filter/host_table.h"
#include "vxlan/filter/ports_table.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::vxlan {

// Makes the namespace lead DNS to 127.0.0.11:`port` (dns_table.h). Atomic; returns false when it
// did so already and nothing was changed. kUnimplemented when the kernel lacks nftables.
Result<bool> apply_dns_redirect(const NamespaceFd& space, uint16_t port);
// Removes the table, if there is one.
Status remove_dns_redirect(const NamespaceFd& space);

// Makes "table inet shoal" of the host what host_table.h says, in one transaction, and returns how
// the kernel lists it then; empty when there is none.
Result<std::string> replace_host_table(const NamespaceFd& host, const HostTable& table);
Result<std::string> list_host_table(const NamespaceFd& host);

// The same of "table inet shoal-ports". Its listing is without elements, which NetfilterSocket has.
Result<std::string> replace_ports_table(const NamespaceFd& host,
                                        std::span<const PortForward> forwards);
Result<std::string> list_ports_table(const NamespaceFd& host);
Status remove_ports_table(const NamespaceFd& host);

// Puts the barrier (barrier.h) in place for exactly these VNIs, in one transaction, and reads it
// back: success means that it stands. `port`: of the data path.
Status replace_barrier(const NamespaceFd& host, uint16_t port, const std::set<Vni>& vnis);
// Whether its rules stand; its elements are NetfilterSocket's.
Result<bool> has_barrier(const NamespaceFd& host, uint16_t port);
Status remove_barrier(const NamespaceFd& host);

// The same of the table for what ESP carries.
Status replace_esp_table(const NamespaceFd& host);
Result<bool> has_esp_table(const NamespaceFd& host);
Status remove_esp_table(const NamespaceFd& host);

// Applies the transaction and returns the listing of `tables`, without the elements of named sets.
Result<std::string> run_rules(const NamespaceFd& space, const nft::Transaction& transaction,
                              std::span<const TableId> tables);
Result<std::string> list_rules(const NamespaceFd& space, std::span<const TableId> tables);
// Whether the namespace has exactly this table, apart from the elements of named sets.
Result<bool> has_table(const NamespaceFd& space, const nft::Table& table);
Status remove_table(const NamespaceFd& space, const TableId& table);

// The user's own table: there when `wanted`, else gone unless somebody wrote into it.
Status keep_user_table(const NamespaceFd& host, bool wanted);

}  // namespace shoal::vxlan
