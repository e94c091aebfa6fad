using System.Runtime.CompilerServices;

namespace Quorate.Server.Tests.Api.Errors;

/// <summary>
/// Lists the errors from the tables of spec 02 §13 and 03 §1, each with the test that produces it. Every such test ends by
/// calling <see cref="Check"/>, which fails if the test has missed one of its errors.
/// </summary>
internal static class ErrorRows
{
    /// <summary>Maps the text of an error to the name of the test that produces it.</summary>
    public static readonly IReadOnlyDictionary<string, string> Tests = new (string Test, string[] Texts)[]
    {
        (nameof(ErrorTableTests.Invalid_KV_and_lease_requests_return_etcds_errors),
        [
            "etcdserver: key is not provided",
            "etcdserver: key not found",
            "etcdserver: value is provided",
            "etcdserver: lease is provided",
            "etcdserver: too many operations in txn request",
            "etcdserver: duplicate key given in txn request",
            "etcdserver: invalid sort option",
            "etcdserver: mvcc: required revision has been compacted",
            "etcdserver: mvcc: required revision is a future revision",
            "etcdserver: requested lease not found",
            "etcdserver: lease already exists",
            "etcdserver: too large lease TTL",
            "etcdserver: request is too large",
        ]),
        (nameof(ErrorTableTests.Invalid_cluster_and_maintenance_requests_return_etcds_errors),
        [
            "etcdserver: given member URLs are invalid",
            "etcdserver: Peer URLs already exists",
            "etcdserver: member not found",
            "etcdserver: can only promote a learner member",
            "etcdserver: can only promote a learner member which is in sync with leader",
            "etcdserver: too many learner members in cluster",
            "etcdserver: re-configuration failed due to not enough started members",
            "etcdserver: bad leader transferee",
            "etcdserver: wrong downgrade target version format",
            "etcdserver: invalid downgrade target version",
            "etcdserver: unknown method",
            "etcdserver: mvcc: database space exceeded",
            "etcdserver: corrupt cluster",
        ]),
        (nameof(ErrorTableTests.Invalid_user_and_role_requests_return_etcds_errors),
        [
            "etcdserver: root user does not exist",
            "etcdserver: root user does not have root role",
            "etcdserver: user name already exists",
            "etcdserver: user name is empty",
            "etcdserver: user name not found",
            "etcdserver: role name already exists",
            "etcdserver: role name not found",
            "etcdserver: role name is empty",
            "etcdserver: authentication failed, invalid user ID or password",
            "etcdserver: permission not given",
            "etcdserver: permission denied",
            "etcdserver: role is not granted to the user",
            "etcdserver: permission is not granted to the role",
            "etcdserver: authentication is not enabled",
            "etcdserver: invalid auth token",
            "etcdserver: invalid auth management",
            "auth: authentication failed, password was given for no password user",
            "bcrypt: password length exceeds 72 bytes",
        ]),
        (nameof(ErrorTableTests.JWT_authentication_failures_return_etcds_errors),
        [
            "etcdserver: revision of auth store is old",
            "auth: token signing attempted with verify-only key",
        ]),
        (nameof(ErrorTableTests.Downgrade_requests_in_the_wrong_state_return_etcds_errors),
        [
            "etcdserver: cluster has a downgrade job in progress",
            "etcdserver: no inflight downgrade job",
        ]),
        (nameof(ErrorTableTests.The_server_rejects_a_request_whose_client_api_version_header_is_not_UTF8),
            ["etcdserver: invalid client api version"]),
        (nameof(ErrorTableTests.The_Watch_RPC_ends_with_the_watch_canceled_error_when_the_client_cancels_the_call),
            ["etcdserver: watch canceled"]),
        (nameof(ClusterErrorTests.A_member_whose_applied_index_stays_far_behind_its_commit_index_rejects_writes),
            ["etcdserver: too many requests"]),
        (nameof(ClusterErrorTests.Only_downgrades_are_rejected_until_the_cluster_version_is_known),
            ["etcdserver: cluster version not found during downgrade"]),
        (nameof(ClusterErrorTests.Setting_a_pre_hashed_password_is_rejected_in_a_cluster_with_etcd_3_4_members),
            ["etcdserver: not capable"]),
        (nameof(ClusterErrorTests.An_isolated_follower_rejects_requests_that_need_a_leader),
        [
            "etcdserver: no leader",
            "etcdserver: not leader",
            "etcdserver: unhealthy cluster",
            "etcdserver: request timed out",
        ]),
        (nameof(ClusterErrorTests.A_stopping_member_fails_pending_and_new_requests), ["etcdserver: server stopped"]),
        (nameof(ClusterErrorTests.A_write_forwarded_to_a_failed_leader_times_out_with_an_error_that_names_the_leader_failure),
            ["etcdserver: request timed out, possibly due to previous leader failure"]),
        (nameof(ClusterErrorTests.A_write_on_a_briefly_disconnected_follower_times_out_with_a_connection_lost_error),
            ["etcdserver: request timed out, possibly due to connection lost"]),
        (nameof(ClusterErrorTests.Lease_requests_and_member_promotions_time_out_when_the_leader_applies_entries_too_slowly),
            ["etcdserver: request timed out, waiting for the applied index took too long"]),
        (nameof(ClusterErrorTests.Only_one_of_two_concurrent_additions_of_the_same_member_succeeds),
            ["etcdserver: member ID already exist"]),
        (nameof(Tenants.LimitServiceTests.A_write_that_exceeds_a_tenant_limit_fails_with_an_error_that_names_the_limit),
            ["etcdserver: limit exceeded"]),
        (nameof(DivergedMemberTests.A_member_with_diverged_data_serves_only_diagnostic_calls_such_as_Status_and_HashKV),
            ["etcdserver: member has diverged"]),
        (nameof(ErrorTableTests.The_server_rejects_a_put_that_exceeds_the_maximum_gRPC_message_size),
            ["grpc: received message larger than max"]),
        (nameof(ErrorTableTests.A_lock_request_fails_if_its_lease_is_revoked_while_it_waits),
            ["mutex: session is expired"]),
    }.SelectMany(test => test.Texts, (test, text) => (text, test.Test)).ToDictionary();

    /// <summary>
    /// Errors that etcd's client library defines but a member never sends over gRPC. "Cluster ID mismatch" is sent only between
    /// peers, over HTTP. "Leader changed" is not sent because the member retries the read. A cancelled or expired call gets
    /// gRPC's own error. Learners serve all calls.
    /// </summary>
    public static readonly string[] Unsent =
    [
        "etcdserver: cluster ID mismatch",
        "etcdserver: leader changed",
        "etcdserver: rpc not supported for learner",
        "etcdserver: request canceled",
        "etcdserver: context deadline exceeded",
    ];

    /// <summary>Fails if the calling test has not produced every error that <see cref="Tests"/> assigns to it.</summary>
    public static void Check(IEnumerable<string> produced, [CallerMemberName] string test = "") =>
        Assert.Empty(Tests.Where(row => row.Value == test).Select(row => row.Key).Except(produced));
}
