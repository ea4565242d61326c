// SPDX-License-Identifier: Apache-2.0
// CommitRemoteHeads (Kraft only): a leader commits what it has uploaded to, or expired from, the object
// store.
#include "core/server/api/controller_api.h"

#include "core/controller/tier/tier_store.h"
#include "core/protocol/gen/commit_remote_heads_request.h"
#include "core/protocol/gen/commit_remote_heads_response.h"

CONTROLLER_API_DECIDE(commit_remote_heads, controller_commit_remote_heads)
CONTROLLER_API_FAIL(commit_remote_heads)
CONTROLLER_API(commit_remote_heads)
