using Quorate.Auth;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Backing;
using Quorate.Mvcc.Leasing;
using Quorate.Mvcc.Watching;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using static Quorate.Raft.Verification.Invariant;

namespace Quorate.Replication.Applying;

/// <summary>
/// The replicated state: keys, leases, users, alarms and members, all stored in one database. Only the applier changes it.
/// </summary>
internal sealed class ReplicatedState
{
    /// <summary>
    /// The database pages that slow readers keep from being reused may take this many eighths of the space from
    /// <see cref="SpaceOf"/>. Beyond that, such readers are ended; the rest of the space is for the writes until then.
    /// </summary>
    private const int OldStateEighths = 7;

    public ReplicatedState(Backend backend, ClusterStore cluster, MemberOptions options, MemberLogger log, ulong id)
    {
        bool StoresCheckpoints(ClusterView view) => options.LeaseCheckpointPersist || view.IsAtLeast(6);

        HeapPlan heap = options.Heap;
        Backend = backend;
        Cluster = cluster;
        Leases = new Lessor(backend, options.LeaseTime ?? options.Time, options.MinLeaseTtl)
        {
            StoresCheckpoints = StoresCheckpoints(cluster.View),
        };
        Keyspace = new Keyspace(backend, Leases, heap);
        Keyspace.OldStates.Supervisor = options.Supervisor;
        Keyspace.OldStates.PageLimit = () => SpaceOf(backend, options) / 8 * OldStateEighths;
        Keyspace.OldStates.MemoryLimit = () => heap.LimitOf(HeapConsumer.OldStates);
        Keyspace.OldStates.Ended += (hold, reason) => log.Warn("ended a slow read that held an old state of the store",
            ("holder", hold.Holder), ("age", hold.Age), ("idle", hold.Idle), ("reason", reason));
        log.Info("kvstore restored", ("current-rev", Keyspace.Revision));
        Watches = new WatchHub(Keyspace) { Supervisor = options.Supervisor };
        var authOptions = new AuthOptions(options.AuthToken, TimeSpan.FromSeconds(options.AuthTokenTtl), options.BcryptCost)
        {
            MaxTokenBytes = () => heap.LimitOf(HeapConsumer.Tokens),
        };
        Auth = new AuthStore(backend, authOptions, options.Time) { OrdersByEnd = () => cluster.View.IsAtLeast(7) };
        Alarms = new AlarmStore(backend, id, options.NumberFileOf("alarm"));
        Requests = new RequestApplier(backend, Keyspace, Leases, Auth, Alarms, cluster, log)
        {
            OwnVersion = options.CompatVersion,
            CheckedParts = options.CheckedParts,
        };
        cluster.Changed += (_, after) => Leases.StoresCheckpoints = StoresCheckpoints(after);
        MemoryQuota = new MemoryQuota(heap, Keyspace, Alarms, Auth);
        heap.Register(HeapConsumer.Leases, () => Leases.Bytes);
        heap.Register(HeapConsumer.Users, () => Auth.Bytes);
        heap.Register(HeapConsumer.Tokens, () => Auth.TokenBytes);
        heap.Register(HeapConsumer.Batches, () => backend.Pending.CommitSize + (backend.Frozen?.CommitSize ?? 0));
        heap.Register(HeapConsumer.OldStates, () => Keyspace.OldStates.MemorySize);
    }

    public Backend Backend { get; }

    public ClusterStore Cluster { get; }

    public Lessor Leases { get; }

    public Keyspace Keyspace { get; }

    public WatchHub Watches { get; }

    public AuthStore Auth { get; }

    public AlarmStore Alarms { get; }

    public MemoryQuota MemoryQuota { get; }

    public RequestApplier Requests { get; }

    /// <summary>
    /// Replaces the database by that of a received snapshot, and reloads all stores from it. Readers of keys never see a mixture
    /// of the old and the new database.
    /// </summary>
    public void Restore(Snapshot snapshot, string databasePath)
    {
        Keyspace.Replace(() => ReplaceDatabase(databasePath, snapshot.Metadata.Index), () => Auth.Reload(Backend));
        Alarms.Reload();
        MembershipReplay.Reload(Cluster, Backend, snapshot);
    }

    /// <summary>Checks the key index and the leases. That visits all keys, so a larger store is checked less often.</summary>
    public void CheckInvariants(ulong index)
    {
        if (index % (ulong)(4 + ((Keyspace.CountEntries([], null) + Leases.Count) / 8)) == 0)
        {
            Require(Keyspace.IsIndexConsistent(), $"the totals of the key index are wrong at entry {index}");
            Require(Leases.IsConsistent(), $"the keys or bounds of a lease are wrong at entry {index}");
            Require(Keyspace.AreLive(Leases.LeasedKeys().Select(each => each.Key)),
                $"a lease has a key that the index lacks at entry {index}");
        }
    }

    /// <summary>
    /// Returns how many bytes the database file may hold besides its live data without causing a NOSPACE alarm. Slow readers use
    /// that space, because they keep old pages from being reused. The file may grow to twice the quota, or twice the data if that
    /// is more, as far as the disk allows. Even a full disk counts as allowing 8 MiB, because it must still be possible to copy
    /// the database.
    /// </summary>
    private static long SpaceOf(Backend backend, MemberOptions options)
    {
        const long MinSpace = 8 << 20;
        long data = backend.DataSize;
        double byQuota = (2.0 * Math.Max(Quota.Of(options.QuotaBackendBytes), data)) - data;
        double free = options.Disk?.FreeForDatabase ?? long.MaxValue;
        return (long)Math.Min(byQuota, Math.Max(free + backend.Size - data, MinSpace));
    }

    private void ReplaceDatabase(string path, ulong index)
    {
        Backend.Replace(path);
        if (Backend.ConsistentIndex < index && Backend.ConsistentIndex != 0)
        {
            throw new MemberFailedException(
                $"database file ({Backend.Path} index {Backend.ConsistentIndex}) does not match with snapshot (index {index})");
        }
    }
}
