// SPDX-License-Identifier: Apache-2.0
// A node's authorizer, SCRAM users and delegation tokens. Tests poll them to learn when a change has reached the node.
package kraft.suite;

import java.lang.reflect.Field;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.CreateAclsRequestData;
import org.apache.kafka.common.message.DeleteAclsRequestData;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.metadata.DelegationTokenRecord;
import org.apache.kafka.common.metadata.RemoveDelegationTokenRecord;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.requests.CreateAclsRequest;
import org.apache.kafka.common.requests.CreateAclsResponse;
import org.apache.kafka.common.requests.DeleteAclsRequest;
import org.apache.kafka.common.requests.DeleteAclsResponse;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeAclsResponse;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsRequest;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.security.authenticator.CredentialCache;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

record SecurityStandIns(Cluster cluster, NodeProcess node) {
    private static final int APPLY_MS = 1000; // for a broker to apply the metadata that it has fetched

    Option<?> authorizer() {
        if (!node.properties.containsKey(Cluster.AUTHORIZER_KEY) || cluster.openListener(node).isEmpty()) {
            return Option.empty();
        }
        Authorizer authorizer = StandIn.of(Authorizer.class)
            .answer("acls", args -> describeAcls((AclBindingFilter) args[0]))
            .answer("createAcls", args -> ((List<?>) args[1]).stream().map(acl -> createAcl((AclBinding) acl)).toList())
            .answer("deleteAcls", args -> ((List<?>) args[1]).stream().map(filter -> deleteAcls((AclBindingFilter) filter)).toList())
            .build();
        return Option.apply(Plugin.wrapInstance(authorizer, new Metrics(), Cluster.AUTHORIZER_KEY));
    }

    private List<AclBinding> describeAcls(AclBindingFilter filter) {
        var request = new DescribeAclsRequest.Builder(filter).build();
        return DescribeAclsResponse.aclBindings(cluster.ask(node, request, DescribeAclsResponse.class).acls());
    }

    private CompletableFuture<AclCreateResult> createAcl(AclBinding acl) {
        var data = new CreateAclsRequestData().setCreations(List.of(CreateAclsRequest.aclCreation(acl)));
        var result = cluster.ask(node, new CreateAclsRequest.Builder(data).build(), CreateAclsResponse.class).results().get(0);
        if (result.errorCode() != 0) {
            throw new IllegalStateException("node " + node.id + " refuses " + acl + ": " + result.errorMessage());
        }
        return CompletableFuture.completedFuture(AclCreateResult.SUCCESS);
    }

    private CompletableFuture<AclDeleteResult> deleteAcls(AclBindingFilter filter) {
        var data = new DeleteAclsRequestData().setFilters(List.of(DeleteAclsRequest.deleteAclsFilter(filter)));
        var result = cluster.ask(node, new DeleteAclsRequest.Builder(data).build(), DeleteAclsResponse.class).filterResults().get(0);
        return CompletableFuture.completedFuture(new AclDeleteResult(result.matchingAcls().stream()
            .map(acl -> new AclDeleteResult.AclBindingDeleteResult(DeleteAclsResponse.aclBinding(acl))).toList()));
    }

    /** Tells only whether the node knows a user, with whichever mechanism. Tests read the cache from a final field. */
    CredentialProvider credentialProvider() {
        Object users = StandIn.of(CredentialCache.Cache.class)
            .answer("get", args -> hasScramUser((String) args[0]) ? new ScramCredential(null, null, null, 0) : null).build();
        CredentialProvider provider = new CredentialProvider(List.of(), null);
        try {
            Field cache = CredentialProvider.class.getField("credentialCache");
            cache.setAccessible(true);
            cache.set(provider, StandIn.of(CredentialCache.class).get("cache", () -> users).build());
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
        return provider;
    }

    private boolean hasScramUser(String user) {
        var request = new DescribeUserScramCredentialsRequest.Builder(new DescribeUserScramCredentialsRequestData().setUsers(null)).build();
        return cluster.ask(node, request, DescribeUserScramCredentialsResponse.class).data().results().stream()
            .anyMatch(result -> result.user().equals(user));
    }

    /** Tests only count the tokens, so their ids stand for them. */
    DelegationTokenCache tokenCache(LongSupplier appliedOffset) {
        return StandIn.of(DelegationTokenCache.class).get("tokens", () -> tokenIds(appliedOffset.getAsLong())).build();
    }

    /** A broker lists no tokens on a plaintext listener, so they are read from the metadata log, up to the broker's offset. */
    private Set<String> tokenIds(long lastOffset) {
        var quorum = cluster.quorum();
        var partition = new FetchRequestData.FetchPartition()
            .setCurrentLeaderEpoch(quorum.leaderEpoch()).setLastFetchedEpoch(0).setPartitionMaxBytes(1 << 20);
        var topic = new FetchRequestData.FetchTopic().setTopicId(Uuid.METADATA_TOPIC_ID).setPartitions(List.of(partition));
        var request = new FetchRequest(new FetchRequestData().setTopics(List.of(topic)), (short) 13);
        var response = cluster.ask(cluster.nodes.get(quorum.leaderId()), request, FetchResponse.class);
        Set<String> ids = new HashSet<>();
        for (var batch : FetchResponse.recordsOrFail(response.data().responses().get(0).partitions().get(0)).batches()) {
            if (batch.isControlBatch() || batch.lastOffset() > lastOffset) {
                continue;
            }
            for (var record : batch) {
                Object change = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize()).message();
                if (change instanceof DelegationTokenRecord created) {
                    ids.add(created.tokenId());
                } else if (change instanceof RemoveDelegationTokenRecord removed) {
                    ids.remove(removed.tokenId());
                }
            }
        }
        Utils.sleep(APPLY_MS);
        return ids;
    }
}
