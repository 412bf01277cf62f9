// The remedy for every way to request a GPU that Shoal refuses. Device files alone would bring no
// driver libraries.
#pragma once

namespace shoal {

inline constexpr char kGpuRefusal[] =
    "device requests, such as --gpus and CDI names, are not supported: for a GPU, add its vendor's "
    "runtime to [runtimes] in shoald.toml, and use it as in --runtime nvidia -e "
    "NVIDIA_VISIBLE_DEVICES=all";

}  // namespace shoal
