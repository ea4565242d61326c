// SPDX-License-Identifier: Apache-2.0
// The certificates of a node's listeners: loads them, watches their files and swaps in renewed ones.
#ifndef KRAFT_NET_CERTIFICATES_H
#define KRAFT_NET_CERTIFICATES_H

#include "core/base/logline.h"
#include "core/config/server_config.h"
#include "core/security/tls_provider.h"
#include "net/tls/chain.h"

// Loads and checks the stores of every listener that uses TLS. If the node has no store, *out is NULL, which
// the next four functions accept, and OpenSSL stays uninitialized. `config` must outlive the result; `log`
// may be NULL. ERR_INVALID.
int certificates_load(const struct server_config *config, struct log_sink *log, struct tls_provider **out,
                      struct errmsg *msg);
// The time in which certificates_load would accept the same files again.
struct chain_period certificates_period(struct tls_provider *p);
void certificates_watch(struct tls_provider *p, struct node_loop *loop); // `loop` runs the timer
void certificates_stop(struct tls_provider *p);                          // before node_shutdown
void certificates_free(struct tls_provider *p);                          // after it

// ---- for connections, on any thread
SSL *certificates_session(struct node_tls *tls, const char *host); // to `host`, or accepted if that is NULL
const struct mapping_rules *certificates_rules(const struct node_tls *tls); // NULL on a SASL listener

#endif
