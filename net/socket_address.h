// SPDX-License-Identifier: Apache-2.0
// The address of a socket's peer as text.
#ifndef KRAFT_NET_SOCKET_ADDRESS_H
#define KRAFT_NET_SOCKET_ADDRESS_H

#include <arpa/inet.h>

// Writes the IP address and returns the port. An IPv4 peer of a socket for both families gets its IPv4 form.
// For another family it writes nothing and returns 0.
static inline uint16_t socket_address_print(const void *address, char *host, socklen_t host_size)
{
    const struct sockaddr_in *v4 = address;
    const struct sockaddr_in6 *v6 = address;
    if (v4->sin_family == AF_INET) {
        (void)inet_ntop(AF_INET, &v4->sin_addr, host, host_size);
        return ntohs(v4->sin_port);
    }
    if (v6->sin6_family != AF_INET6)
        return 0;
    if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        (void)inet_ntop(AF_INET, v6->sin6_addr.s6_addr + 12, host, host_size);
    else
        (void)inet_ntop(AF_INET6, &v6->sin6_addr, host, host_size);
    return ntohs(v6->sin6_port);
}

#endif
