// Translates an nft::Transaction into one nfnetlink batch. No IO.
#pragma once

#include <span>

#include "base/codec/bytes.h"
#include "vxlan/filter/element_batch.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan::nft {

// `changes` apply to the sets of the last added table, after everything else.
Bytes encode(const Transaction& transaction, std::span<const ElementChange> changes = {});
// Returns a batch that removes the table and its chains. The kernel refuses it if one of the chains
// has a rule, or if the table holds anything else.
Bytes encode_removal_if_empty(const Table& table);

}  // namespace shoal::vxlan::nft
