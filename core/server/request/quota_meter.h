// SPDX-License-Identifier: Apache-2.0
// Charges requests to their client's quotas and sets `throttle_ms`, which handlers copy into the response.
//
// A connection has a meter only while the cluster has quotas. It caches the quotas that apply until the image
// or the client's names change. Everything runs on the request's loop.
#ifndef KRAFT_SERVER_QUOTA_METER_H
#define KRAFT_SERVER_QUOTA_METER_H

#include "core/security/mutation_budget.h"
#include "core/server/request/request.h"

struct quota_meter;

// Runs the handler of a request that has just arrived on a broker listener, and charges its time and the
// bytes of a Produce.
void quota_meter_run(struct request *rq, request_handler *handle);
void quota_meter_free(struct quota_meter *m); // accepts NULL

// Called by the handler: this request does not count as request time (replication, acks=0).
void quota_meter_exempt(struct request *rq);
// Charges the time that a pool has spent on the request.
void quota_meter_charge_time(struct request *rq, mono_us took);

// Whether a quota may throttle this consumer's Fetch. The next three functions require it.
bool quota_meter_limits_fetch(const struct request *rq);
// Lowers a Fetch's size limit to what the quota allows at once.
int64_t quota_meter_fetch_bytes(const struct request *rq, int64_t max_bytes);
// Charges a Fetch response. False: nothing was charged, and the response must be empty.
bool quota_meter_charge_fetch(struct request *rq, int64_t bytes);
// Charges a response that is sent in any case. False: the client is over its quota.
bool quota_meter_charge_sent(struct request *rq, int64_t bytes);

// The budget of a request on the active controller. `refund` is what an abandoned attempt has spent.
struct mutation_budget quota_meter_mutations(const struct request *rq, int64_t refund);
void quota_meter_charge_mutations(struct request *rq, const struct mutation_budget *budget);

#endif
