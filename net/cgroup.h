// SPDX-License-Identifier: Apache-2.0
// The memory and CPU limits that a container or a systemd unit puts on this process.
#ifndef KRAFT_NET_CGROUP_H
#define KRAFT_NET_CGROUP_H

#include <stdint.h>

// The lowest limit in bytes of the process's cgroup (v1 or v2) and its ancestors, or UINT64_MAX.
// `membership` is the path of /proc/self/cgroup and `mount` that of /sys/fs/cgroup.
uint64_t cgroup_memory_limit(const char *membership, const char *mount);
// The same for the CPU quota, in cores, rounded up.
uint64_t cgroup_cpu_limit(const char *membership, const char *mount);

#endif
