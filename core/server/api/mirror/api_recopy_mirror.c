// SPDX-License-Identifier: Apache-2.0
// RecopyMirror (Kraft only): copies mirrored partitions anew.
#include "core/server/api/controller_api.h"

#include "core/controller/mirror/controller_copies.h"
#include "core/protocol/gen/recopy_mirror_request.h"
#include "core/protocol/gen/recopy_mirror_response.h"

CONTROLLER_API_DECIDE(recopy_mirror, controller_recopy_mirror)
CONTROLLER_API_FAIL(recopy_mirror)
CONTROLLER_API(recopy_mirror)
