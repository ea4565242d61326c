// SPDX-License-Identifier: Apache-2.0
// CommitCopied (Kraft only): a broker records what it has seen of the source of a mirror.
#include "core/server/api/controller_api.h"

#include "core/controller/mirror/controller_copies.h"
#include "core/protocol/gen/commit_copied_request.h"
#include "core/protocol/gen/commit_copied_response.h"

CONTROLLER_API_DECIDE(commit_copied, controller_commit_copied)
CONTROLLER_API_FAIL(commit_copied)
CONTROLLER_API(commit_copied)
