using System.Runtime.CompilerServices;

namespace Quorate.Server.Tests.Api.Errors;

/// <summary>
/// The rows of the tables of errors (spec 02 §13, 03 §1), and which test produces each. A test says at its end what it has seen,
/// so that no row is here in name only.
/// </summary>
internal static class ErrorRows
{
    /// <summary>The name of the test by the text of the error.</summary>
    public static readonly IReadOnlyDictionary<string, string> Tests = new (string Test, string[] Texts)[]
    {
        (nameof(ErrorTableTests.Rows_of_keys_transactions_leases_and_revisions),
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
        (nameof(ErrorTableTests.Rows_of_the_cluster_and_its_upkeep),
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
        (nameof(ErrorTableTests.Rows_of_users_and_roles),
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
        (nameof(ErrorTableTests.Rows_of_web_tokens),
        [
            "etcdserver: revision of auth store is old",
            "auth: token signing attempted with verify-only key",
        ]),
        (nameof(ErrorTableTests.Rows_of_downgrades),
        [
            "etcdserver: cluster has a downgrade job in progress",
            "etcdserver: no inflight downgrade job",
        ]),
        (nameof(ErrorTableTests.A_version_that_is_no_text), ["etcdserver: invalid client api version"]),
        (nameof(ErrorTableTests.A_watch_that_is_given_up), ["etcdserver: watch canceled"]),
        (nameof(ErrorTableTests.Too_many_requests), ["etcdserver: too many requests"]),
        (nameof(ClusterErrorTests.A_member_that_knows_no_version_of_its_cluster), ["etcdserver: not capable"]),
        (nameof(ClusterErrorTests.A_learner), ["etcdserver: rpc not supported for learner"]),
        (nameof(ClusterErrorTests.A_member_on_its_own),
        [
            "etcdserver: no leader",
            "etcdserver: not leader",
            "etcdserver: unhealthy cluster",
            "etcdserver: request timed out",
        ]),
        (nameof(ClusterErrorTests.A_member_that_stops), ["etcdserver: server stopped"]),
        (nameof(ClusterErrorTests.A_leader_that_has_lost_the_others), ["not a primary lessor"]),
        (nameof(ClusterErrorTests.A_read_during_which_another_one_is_elected), ["etcdserver: leader changed"]),
        (nameof(ClusterErrorTests.A_write_that_went_down_with_its_leader),
            ["etcdserver: request timed out, possibly due to previous leader failure"]),
        (nameof(ClusterErrorTests.A_write_that_was_lost_on_the_way),
            ["etcdserver: request timed out, possibly due to connection lost"]),
        (nameof(ClusterErrorTests.A_leader_that_is_slow_to_apply),
            ["etcdserver: request timed out, waiting for the applied index took too long"]),
        (nameof(ClusterErrorTests.Two_members_that_add_the_same_one), ["etcdserver: member ID already exist"]),
    }.SelectMany(test => test.Texts, (test, text) => (text, test.Test)).ToDictionary();

    /// <summary>
    /// Rows that no member sends: peers tell of another cluster over HTTP, a call that was given up has gRPC's own error, and
    /// before the version of a cluster is known every call is refused as "not capable". Clients know them all the same.
    /// </summary>
    public static readonly string[] Unsent =
    [
        "etcdserver: cluster ID mismatch",
        "etcdserver: request canceled",
        "etcdserver: context deadline exceeded",
        "etcdserver: cluster version not found during downgrade",
    ];

    /// <summary>Fails if a test has not produced a row that is said to be its own.</summary>
    public static void Check(IEnumerable<string> produced, [CallerMemberName] string test = "") =>
        Assert.Empty(Tests.Where(row => row.Value == test).Select(row => row.Key).Except(produced));
}
