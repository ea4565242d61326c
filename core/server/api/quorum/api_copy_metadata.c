// SPDX-License-Identifier: Apache-2.0
// CopyMetadata (Kraft's own): this node's copy of the cluster metadata, for a backup or a recovery.
#include "core/protocol/gen/copy_metadata_request.h"
#include "core/protocol/gen/copy_metadata_response.h"
#include "core/protocol/gen/errors.h"
#include "core/server/api/api.h"
#include "core/server/request/copy_source.h"

void api_copy_metadata(struct request *rq)
{
    struct kp_copy_metadata_request *in = REQUEST_DECODE(rq, copy_metadata_request);
    if (!in)
        return;
    struct kp_copy_metadata_response out;
    kp_copy_metadata_response_init(&out);
    if (!slice_is_null(in->cluster_id) && !slice_equal_str(in->cluster_id, rq->listener->cluster_id)) {
        out.error_code = KE_INCONSISTENT_CLUSTER_ID;
        out.error_message =
            slice_str(arena_printf(&rq->arena, "it belongs to cluster %s", rq->listener->cluster_id));
    } else if (in->fence_below < 0) {
        out.error_code = KE_INVALID_REQUEST;
    } else if (!rq->listener->copies || !rq->conn) {
        out.error_code = KE_UNSUPPORTED_VERSION;
    } else {
        rq->listener->copies->answer(rq->listener->copies, rq, in);
        return;
    }
    REQUEST_REPLY(rq, copy_metadata_response, &out);
}
