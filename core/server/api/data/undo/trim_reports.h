// SPDX-License-Identifier: Apache-2.0
// Tells the controller's history what a DeleteRecords request is about to remove.
//
// The report comes first, so that no crash can leave a trim without its event. The trim waits only briefly
// for the controller, and the report goes on without it.
#ifndef KRAFT_SERVER_TRIM_REPORTS_H
#define KRAFT_SERVER_TRIM_REPORTS_H

struct kp_delete_records_request;
struct request;

// Calls `done` once, on the request's loop, and at once if there is nothing to report. Where it reports the
// offset -1, it replaces that in `in` by the high watermark.
void trim_reports_send(struct request *rq, struct kp_delete_records_request *in, void *data,
                       void (*done)(void *data));

#endif
