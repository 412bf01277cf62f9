// Translates the steps of an nft::Rule into the kernel's expressions. No IO.
//
// The expressions are those that nft(8) generates for the same rule, so nft can list them. They
// also carry the attributes that the kernel adds when it lists them (nft_listing.h).
#pragma once

#include <string_view>
#include <vector>

#include "base/codec/bytes.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {
class NetfilterWriter;
}

namespace shoal::vxlan::nft {

// Returns the content of NFTA_RULE_EXPRESSIONS. Appends the anonymous sets that the rule refers to
// to `anonymous`, which holds those of the table's earlier rules.
Bytes encode_expressions(const Rule& rule, TableFamily family, std::vector<Set>& anonymous);

// Writes an attribute that holds a verdict, such as NFT_GOTO with its chain.
void put_verdict(NetfilterWriter& out, uint16_t attribute, int code, std::string_view chain = {});

}  // namespace shoal::vxlan::nft
