namespace Quorate.Extensions.Tests.Waits;

/// <summary>What ends a wait while the cluster is down, hung or refusing.</summary>
internal enum Bound
{
    /// <summary>The client's <c>CallTimeout</c>, once for each call that the method makes.</summary>
    CallTimeout,

    /// <summary>A time that the caller passes, or the method's default for it.</summary>
    OwnTimeout,

    /// <summary>Fixed time limits of the member or of the test cluster, one for each step.</summary>
    FixedLimits,

    /// <summary>The call timeout until the caller is in a lock's queue, and then the loss of its session.</summary>
    SessionTtl,

    /// <summary>Only the caller's token, because the method is meant to outlast an outage or a limit.</summary>
    Cancellation,
}

/// <summary>
/// Every public method that can wait, with what ends its wait. <see cref="WaitTests"/> calls each overload under each fault.
/// The tables for Orleans are internal, and its test project calls all their methods in the same way.
/// </summary>
/// <remarks>
/// To enter a new method, add "Type.Method" below its bound. Overloads share an entry, unless one has its own, which adds the
/// name of a parameter: "Type.Method(parameter)". <see cref="WaitSubjects"/> makes the objects and the arguments. Unless the
/// bound is the call timeout, also name the method in docs/dotnet/waits.md.
/// </remarks>
internal static class WaitList
{
    public static IReadOnlyDictionary<string, Bound> Methods { get; } = new Dictionary<Bound, string[]>
    {
        [Bound.CallTimeout] =
        [
            .. Of("EtcdClient", """
                AuthenticateAsync CallAsync UseMembersAsync Dispose DisposeAsync

                ChangeLeaseAsync ChangeValueAsync CommitAsync CompactAsync CountAsync DeleteAsync GetAsync GetPrefixAsync PutAsync
                PutWithTtlAsync RangeAsync ReadHistoryAsync TransactAsync TryCreateAsync TryUpdateAsync

                OpenCacheAsync ReadAndWatchAsync StartWatchAsync WatchAsync

                GetLeaseAsync GrantLeaseAsync ListLeasesAsync OpenSessionAsync RegisterAsync RenewLeaseAsync ResumeSessionAsync
                RevokeLeaseAsync GetLeaderAsync ObserveLeaderAsync TryLockAsync

                AddRoleAsync AddUserAsync ChangePasswordAsync DeleteRoleAsync DeleteUserAsync DisableAuthAsync EnableAuthAsync
                GetPermissionsAsync GetRolesAsync GrantPermissionAsync GrantRoleAsync ListRolesAsync ListUsersAsync
                RevokePermissionAsync RevokeRoleAsync DeleteLimitAsync GetLimitAsync ListLimitsAsync SetLimitAsync

                DisarmAsync GetStatusAsync GetVerdictAsync HashKeysAsync ListAlarmsAsync

                AddAndPromoteMemberAsync AddLearnerAsync AddMemberAsync ListMembersAsync MoveLeaderAsync PromoteMemberAsync
                RemoveMemberAsync ReplaceMemberAsync UpdateMemberAsync
                """),
            .. Of("EtcdJson", "GetJsonAsync PutJsonAsync WatchJsonAsync"),
            .. Of("EtcdCache", "DisposeAsync LatestAsync"),
            .. Of("EtcdCache`1", "LatestAsync"),
            .. Of("EtcdWatch", "DisposeAsync"),
            .. Of("EtcdWork", "GetAsync"),
            .. Of("EtcdSession", "DisposeAsync TryLockAsync"),
            .. Of("EtcdLock", "DisposeAsync"),
            .. Of("Leadership", "DisposeAsync ProclaimAsync"),
            .. Of("EtcdRegistration", "DisposeAsync UpdateAsync"),
            .. Of("EtcdHealthCheck", "CheckHealthAsync"),
            .. Of("EtcdDistributedSynchronizationHandle", "Dispose DisposeAsync"),
        ],
        [Bound.SessionTtl] =
        [
            .. Of("EtcdClient", "LockAsync"),
            .. Of("EtcdSession", "CampaignAsync LockAsync"),
            .. Of("EtcdDistributedPrimitive", "Acquire AcquireAsync TryAcquire TryAcquireAsync"),
            .. Of("EtcdDistributedReaderWriterLock", """
                AcquireReadLock AcquireReadLockAsync AcquireWriteLock AcquireWriteLockAsync
                TryAcquireReadLock TryAcquireReadLockAsync TryAcquireWriteLock TryAcquireWriteLockAsync
                """),
        ],
        [Bound.OwnTimeout] = [.. Of("EtcdClient", "AddMemberAsync(wait) DefragmentAsync RemoveMemberAsync(wait)")],
        [Bound.Cancellation] =
        [
            .. Of("EtcdClient", "OpenSnapshotAsync ReadAllAsync RunAsLeaderAsync SaveSnapshotAsync WaitForMemberAsync"),
            .. Of("EtcdCache", "AtLeastAsync ViewsAsync"),
            .. Of("EtcdCache`1", "AtLeastAsync ViewsAsync"),
            .. Of("EtcdWatch", "GetAsyncEnumerator"),
        ],
    }.SelectMany(group => group.Value, (group, method) => KeyValuePair.Create(method, group.Key)).ToDictionary();

    /// <summary>The methods that start and stop members, which <see cref="ServerWaitTests"/> calls.</summary>
    public static IReadOnlyDictionary<string, Bound> ServerMethods { get; } = new Dictionary<Bound, string[]>
    {
        [Bound.Cancellation] = ["EtcdServer.StartAsync", "EmbeddedEtcd.StartAsync"],
        [Bound.FixedLimits] =
        [
            .. Of("EtcdServer", "DisposeAsync StopAsync"),
            .. Of("EmbeddedEtcd", "Dispose DisposeAsync StopAsync"),
            .. Of("EtcdTestCluster", "AdvanceAsync DisposeAsync StartAsync StopAsync"),
        ],
    }.SelectMany(group => group.Value, (group, method) => KeyValuePair.Create(method, group.Key)).ToDictionary();

    private static IEnumerable<string> Of(string type, string methods) =>
        methods.Split([' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries).Select(method => $"{type}.{method}");
}
