// SPDX-License-Identifier: Apache-2.0
// CommitMirror (Kraft only): a broker records what it has learned from the source of a mirror.
#include "core/server/api/controller_api.h"

#include "core/controller/mirror/controller_mirrors.h"
#include "core/protocol/gen/commit_mirror_request.h"
#include "core/protocol/gen/commit_mirror_response.h"

CONTROLLER_API_DECIDE(commit_mirror, controller_commit_mirror)
CONTROLLER_API_FAIL(commit_mirror)
CONTROLLER_API(commit_mirror)
