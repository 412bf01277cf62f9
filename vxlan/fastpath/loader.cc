#include "vxlan/fastpath/loader.h"

#include <elf.h>
#include <linux/bpf.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string_view>
#include <vector>

#include "base/types/check.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {

// The build generates this function from programs.c. It returns an ELF object.
std::string_view fast_path_object();

namespace {

// This takes about 4 MB. Beyond it, the least recently used flows return to the normal path.
constexpr uint32_t kMaxFlows = 32768;
// This is more than the number of endpoints that a host accepts.
constexpr uint32_t kMaxPorts = 16384;

// The kernel requires the unused bytes to be zero, which initializing a union does not promise.
bpf_attr empty_attributes() {
  bpf_attr attributes;
  std::memset(&attributes, 0, sizeof attributes);
  return attributes;
}

int call_bpf(bpf_cmd command, bpf_attr& attributes) {
  return static_cast<int>(syscall(SYS_bpf, command, &attributes, sizeof attributes));
}

uint64_t address_of(const void* pointer) { return reinterpret_cast<uintptr_t>(pointer); }

template <typename T>
T read_object(size_t offset) {
  const std::string_view object = fast_path_object();
  SHOAL_CHECK(offset + sizeof(T) <= object.size(), "the embedded object is whole");
  T value;
  std::memcpy(&value, object.data() + offset, sizeof value);
  return value;
}

std::vector<bpf_insn> instructions_of(const std::string& name) {
  const auto header = read_object<Elf64_Ehdr>(0);
  const auto section_at = [&](size_t index) {
    return read_object<Elf64_Shdr>(header.e_shoff + index * sizeof(Elf64_Shdr));
  };
  const char* const names = fast_path_object().data() + section_at(header.e_shstrndx).sh_offset;
  std::vector<bpf_insn> instructions;
  for (size_t index = 0; index < header.e_shnum; ++index) {
    const Elf64_Shdr section = section_at(index);
    SHOAL_CHECK(section.sh_type != SHT_REL, "the programs use no global data and no subprograms");
    if (names + section.sh_name != "tc/" + name) continue;
    for (size_t at = 0; at < section.sh_size; at += sizeof(bpf_insn)) {
      instructions.push_back(read_object<bpf_insn>(section.sh_offset + at));
    }
  }
  SHOAL_CHECK(!instructions.empty(), "programs.c has a program of this name");
  return instructions;
}

// A 64-bit load takes two instructions, each with one half of the constant.
void put_parameters(std::vector<bpf_insn>& instructions, const FastParameters& parameters) {
  for (size_t at = 0; at + 1 < instructions.size(); ++at) {
    bpf_insn& low = instructions[at];
    bpf_insn& high = instructions[at + 1];
    if (low.code != (BPF_LD | BPF_DW | BPF_IMM) || high.imm != SHOAL_FAST_PARAMETER_TAG) continue;
    if (low.imm == kFastFlowsMap || low.imm == kFastPortsMap) low.src_reg = BPF_PSEUDO_MAP_FD;
    low.imm = static_cast<int32_t>(parameters.at(static_cast<size_t>(low.imm)));
    high.imm = 0;
  }
}

template <typename Key, typename Value>
Result<UniqueFd> create_map(std::string_view name, bpf_map_type type, uint32_t entries,
                            uint32_t flags) {
  bpf_attr attributes = empty_attributes();
  attributes.map_type = type;
  attributes.key_size = sizeof(Key);
  attributes.value_size = sizeof(Value);
  attributes.max_entries = entries;
  attributes.map_flags = flags;
  name.copy(attributes.map_name, sizeof attributes.map_name - 1);
  UniqueFd map(call_bpf(BPF_MAP_CREATE, attributes));
  if (!map.valid()) return errno_error(errno, "create a BPF map");
  return map;
}

bpf_attr port_attributes(const UniqueFd& ports, const FastPortKey& key) {
  bpf_attr attributes = empty_attributes();
  attributes.map_fd = static_cast<uint32_t>(ports.get());
  attributes.key = address_of(&key);
  return attributes;
}

}  // namespace

Result<BpfProgram> load_fast_program(const std::string& name, const FastParameters& parameters) {
  std::vector<bpf_insn> instructions = instructions_of(name);
  put_parameters(instructions, parameters);
  bpf_attr load = empty_attributes();
  load.prog_type = BPF_PROG_TYPE_SCHED_CLS;
  load.insns = address_of(instructions.data());
  load.insn_cnt = static_cast<uint32_t>(instructions.size());
  load.license = address_of("");
  name.copy(load.prog_name, sizeof load.prog_name - 1);
  BpfProgram program{UniqueFd(call_bpf(BPF_PROG_LOAD, load))};
  if (!program.fd.valid()) {
    const int error = errno;
    return errno_error(error, "load the BPF program " + name);
  }
  bpf_prog_info info{};
  bpf_attr query = empty_attributes();
  query.info.bpf_fd = static_cast<uint32_t>(program.fd.get());
  query.info.info_len = sizeof info;
  query.info.info = address_of(&info);
  if (call_bpf(BPF_OBJ_GET_INFO_BY_FD, query) != 0) {
    return errno_error(errno, "read the ID of a BPF program");
  }
  program.id = info.id;
  return program;
}

Result<UniqueFd> create_flows_map() {
  return create_map<FastFlowKey, FastFlow>("shoal_flows", BPF_MAP_TYPE_LRU_HASH, kMaxFlows, 0);
}

Result<UniqueFd> create_ports_map() {
  return create_map<FastPortKey, FastPort>("shoal_ports", BPF_MAP_TYPE_HASH, kMaxPorts,
                                           BPF_F_NO_PREALLOC);
}

Status put_fast_port(const UniqueFd& ports, const FastPortKey& key, const FastPort& port) {
  bpf_attr attributes = port_attributes(ports, key);
  attributes.value = address_of(&port);
  if (call_bpf(BPF_MAP_UPDATE_ELEM, attributes) != 0) return errno_error(errno, "update a BPF map");
  return ok_status();
}

void erase_fast_port(const UniqueFd& ports, const FastPortKey& key) {
  bpf_attr attributes = port_attributes(ports, key);
  call_bpf(BPF_MAP_DELETE_ELEM, attributes);  // This fails only if the key is already gone.
}

}  // namespace shoal::vxlan
