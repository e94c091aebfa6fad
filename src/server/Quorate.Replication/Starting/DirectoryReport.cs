using Quorate.Mvcc.Backing;
using Quorate.Protocol;
using Quorate.Raft.Messages;
using Quorate.Replication.Membership;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Starting;

/// <summary>The state of a member according to the log and the database in its data directory.</summary>
internal sealed record DirectoryReport
{
    public required string Path { get; init; }

    public required ulong MemberId { get; init; }

    public required ulong ClusterId { get; init; }

    /// <summary>The membership after all changes in the log, even those that are not known to be committed.</summary>
    public required ClusterView Cluster { get; init; }

    /// <summary>The members in the database, which is where etcd 3.6 and later read them.</summary>
    public required IReadOnlyList<ClusterMember> StoredMembers { get; init; }

    public required HardState State { get; init; }

    /// <summary>The index of the last entry in the log.</summary>
    public required ulong LastIndex { get; init; }

    public required ulong LastTerm { get; init; }

    /// <summary>The index of the last entry whose effects are in the database.</summary>
    public required ulong DatabaseIndex { get; init; }

    /// <summary>The revision of the store at <see cref="DatabaseIndex"/>.</summary>
    public required long Revision { get; init; }

    /// <summary>The version of the database format; null before 3.6.</summary>
    public required Version? StorageVersion { get; init; }

    /// <summary>Number of entries after the newest snapshot that only etcd 3.4 to 3.6 can read.</summary>
    public required int OldEntries { get; init; }

    /// <summary>Whether the newest snapshot or the log after it contains keys of the v2 API.</summary>
    public required bool HasOldKeys { get; init; }

    /// <summary>
    /// The member's entry in the membership; without a name and URLs if it is not listed, as after its removal.
    /// </summary>
    public ClusterMember Member => Cluster.Members.GetValueOrDefault(MemberId) ?? new ClusterMember(MemberId, [], "", [], false);

    public IReadOnlyList<ulong> Voters => Cluster.ToConfState().Voters;

    /// <summary>Number of entries after the newest snapshot that only etcd 3.4 and 3.5 can apply.</summary>
    internal int OldRequests => Entries.Count(V2DataDetector.IsRequestFor);

    /// <summary>Whether Quorate has ignored keys of the v2 API while it served, so that they do not prevent its start.</summary>
    internal bool HasIgnoredOldKeys { get; private init; }

    internal Lineage? Lineage { get; private init; }

    internal bool IsFenced { get; private init; }

    /// <summary>
    /// Why a recovery cannot continue the log, for example because it is damaged or its snapshot file is lost; null if
    /// <c>ReadOrSalvage</c> has found no such fault, or was not used.
    /// </summary>
    internal string? Damage { get; private init; }

    /// <summary>
    /// The path of the newest snapshot's file, if it is missing, damaged or unreadable; otherwise null. A report of a salvaged
    /// log says that in <c>Damage</c> instead.
    /// </summary>
    internal string? LostSnapshotFile { get; private init; }

    /// <summary>Why the database cannot be used, so that the report comes from the log alone; otherwise null.</summary>
    internal string? DatabaseLoss { get; init; }

    internal PossibleMemberships Memberships { get; private init; } = new([]);

    /// <summary>The file that the database was read from.</summary>
    internal string DatabasePath { get; private init; } = "";

    /// <summary>Like <see cref="Member"/>, but with what the directory still knows about a member that was removed.</summary>
    internal ClusterMember LastKnown => Cluster.Members.GetValueOrDefault(MemberId) ?? Former ?? Member;

    /// <summary>The highest term that the member has seen.</summary>
    internal ulong Term => Math.Max(State.Term, LastTerm);

    /// <summary>The entries whose effects are not in the database.</summary>
    internal IEnumerable<Entry> Pending => Entries.Where(entry => entry.Index > DatabaseIndex);

    internal ForcedRecovery Recovery => new(MemberId, Applied ?? Cluster, Pending, State, (LastIndex, LastTerm));

    /// <summary>
    /// Whether a recovery must write a new log with <c>WalRebuilder</c>, because this one is damaged or removes its own
    /// member.
    /// </summary>
    internal bool NeedsNewLog => Damage is not null || Recovery.IsRemoved;

    private List<Entry> Entries { get; init; } = [];

    /// <summary>The membership at <see cref="DatabaseIndex"/>.</summary>
    private ClusterView? Applied { get; init; }

    private ClusterMember? Former { get; init; }

    /// <summary>Reads a data directory without changing it.</summary>
    /// <param name="databases">The file system to open databases in. It must not make writes permanent.</param>
    /// <param name="wal">The directory of the write-ahead log; null for the one in the data directory.</param>
    /// <exception cref="StorageException">The log, the database or a necessary snapshot file is damaged or missing.</exception>
    /// <exception cref="FormatException">The log or the database contains data that etcd does not write.</exception>
    /// <exception cref="IOException">The log and the database belong to different clusters.</exception>
    public static DirectoryReport Read(IFileSystem databases, string path, string? wal)
    {
        LocalFileSystem files = LocalFileSystem.Instance;
        string logs = wal ?? $"{path}/member/wal", snapshots = $"{path}/member/snap";
        WalSnapshot start = WriteAheadLog.Snapshots(files, logs).MaxBy(snapshot => snapshot.Index);
        WalContents contents = WriteAheadLog.Read(files, logs, start);
        var saved = new SnapshotFiles(files, snapshots);
        string file = saved.PathOf(start.Term, start.Index);
        Snapshot? snapshot = start.Index == 0 ? null : TryLoad(saved, file);
        bool isLost = start.Index > 0 && snapshot is null;

        // Prefer the database of a received snapshot, because a crash may have come before it was installed.
        string received = saved.DatabasePathOf(start.Index);
        string database = start.Index > 0 && files.FileExists(received) ? received : $"{snapshots}/db";
        using Backend backend = Open(databases, database);
        DirectoryReport report = Of(path, backend, start, contents, (snapshot, IsComplete: !isLost));
        if (MembershipReplay.IsOfAnotherCluster(report.Applied!, report.MemberId, start, contents.Entries))
        {
            // This is no damage that could be salvaged: a recovery would apply foreign writes to the database.
            throw new IOException($"its database and the log {logs} have no member in common, so they belong to different "
                + "clusters");
        }

        if (isLost && !MembershipReplay.IsKnownWithoutDocument(report.Applied!, start,
            contents.Entries.Where(entry => entry.Index <= report.DatabaseIndex)))
        {
            throw new StorageException($"{DescribeLoss(file)}, and the log does not confirm the members in the database, "
                + "so Quorate does not start there");
        }

        return report with { DatabasePath = database, LostSnapshotFile = isLost ? file : null };
    }

    internal static string DescribeLoss(string file) => $"the snapshot file {file} is missing, damaged or unreadable";

    private static Snapshot? TryLoad(SnapshotFiles saved, string file)
    {
        try
        {
            return saved.Load(file);
        }
        catch (StorageException)
        {
            return null;
        }
    }

    /// <summary>
    /// Like <see cref="Read"/>, but if the log or its snapshot file is damaged, or the log does not fit the database, it reports
    /// the database and those later entries that can still be read, and sets <c>Damage</c>.
    /// </summary>
    internal static DirectoryReport ReadOrSalvage(IFileSystem databases, string path, string? wal)
    {
        string damage;
        try
        {
            DirectoryReport report = Read(databases, path, wal);
            ulong first = report.LastIndex - (ulong)report.Entries.Count;
            if (report.LostSnapshotFile is null && report.DatabaseIndex >= first && report.DatabaseIndex <= report.LastIndex)
            {
                return report;
            }

            // A recovery writes a new log if the snapshot file is lost, because etcd up to 3.6 cannot start without one.
            damage = report.LostSnapshotFile is { } lost ? DescribeLoss(lost)
                : $"the log goes from entry {first} to {report.LastIndex}, but the database is at {report.DatabaseIndex}";
        }
        catch (Exception error) when (error is StorageException or FormatException or FileNotFoundException)
        {
            // Assume that the log is damaged. If it was the database, opening it again below throws the error to the caller.
            damage = error.Message;
        }

        string database = $"{path}/member/snap/db";
        using Backend backend = Open(databases, database);
        WalContents left = WriteAheadLog.Salvage(LocalFileSystem.Instance, wal ?? $"{path}/member/wal", backend.ConsistentIndex,
            backend.ConsistentTerm);
        if (backend.ConsistentIndex == 0 && left.Entries.Count == 0)
        {
            throw new StorageException($"{damage}, and the database is empty");
        }

        var start = new WalSnapshot(backend.ConsistentIndex, backend.ConsistentTerm, null);
        return Of(path, backend, start, left, (null, IsComplete: false)) with
        {
            DatabasePath = database,
            Damage = damage,
        };
    }

    private static Backend Open(IFileSystem databases, string path) =>
        Backend.Open(databases, path, new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true });

    /// <param name="before">
    /// The snapshot that precedes the log's entries, if any, and whether that snapshot and the entries together contain every
    /// change of the membership.
    /// </param>
    internal static DirectoryReport Of(string path, Backend backend, WalSnapshot start, WalContents contents,
        (Snapshot? Snapshot, bool IsComplete) before)
    {
        Metadata metadata = Metadata.Parser.ParseFrom(contents.Metadata);
        var cluster = new ClusterStore(metadata.ClusterID, backend, int.MaxValue);
        IReadOnlyList<ClusterMember> stored = cluster.View.Sorted;
        if (before.IsComplete)
        {
            MembershipReplay.Restore(cluster, backend, before.Snapshot, contents.Entries);
        }

        ClusterView applied = cluster.View;
        ulong commit = Math.Max(contents.HardState.Commit, backend.ConsistentIndex);
        var memberships = PossibleMemberships.Replay(cluster, contents.Entries, backend.ConsistentIndex, commit);
        var record = new MemberMarkerFiles(LocalFileSystem.Instance, path);
        return new DirectoryReport
        {
            Path = path,
            MemberId = metadata.NodeID,
            ClusterId = metadata.ClusterID,
            Cluster = cluster.View,
            StoredMembers = stored,
            State = contents.HardState with { Commit = commit },
            LastIndex = contents.Entries.Count > 0 ? contents.Entries[^1].Index : start.Index,
            LastTerm = contents.Entries.Count > 0 ? contents.Entries[^1].Term : start.Term,
            DatabaseIndex = backend.ConsistentIndex,
            Revision = RevisionOf(backend),
            StorageVersion = EtcdVersion.ParseMinor(System.Text.Encoding.ASCII.GetString(
                backend.ReadMeta(MetaKeys.StorageVersion))),
            OldEntries = contents.Entries.Count(entry => entry.Type == EntryType.Normal
                && EntryPayload.TryReadId(entry.Data.Span, out _, out bool isOld) && isOld),
            HasOldKeys = V2DataDetector.AreIn(before.Snapshot, contents.Entries),
            HasIgnoredOldKeys = record.V2Loss.Exists,
            Lineage = record.Lineage.Read(),
            IsFenced = record.Lineage.ReadFence() is not null,
            Memberships = memberships,
            Entries = contents.Entries,
            Applied = applied,
            Former = cluster.View.Members.ContainsKey(metadata.NodeID) ? null
                : FindFormer(metadata.NodeID, applied, before.Snapshot, contents.Entries),
        };
    }

    /// <summary>
    /// Collects the name and the URLs of a member that the membership does not list; null if no peer URL is found.
    /// </summary>
    private static ClusterMember? FindFormer(ulong id, ClusterView applied, Snapshot? snapshot, List<Entry> entries)
    {
        IEnumerable<ClusterMember> saved = snapshot is { Data.Length: > 0 } ? V2Membership.Parse(snapshot.Data).Members : [];
        ClusterMember member = applied.Sorted.Concat(saved).FirstOrDefault(each => each.Id == id)
            ?? new ClusterMember(id, [], "", [], false);
        foreach (Entry entry in entries)
        {
            if (entry.Type == EntryType.ConfChange)
            {
                if (RaftWire.DecodeConfChange(entry.Data) is { Context.Length: > 0 } change && change.NodeId == id
                    && ClusterMember.FromJson(change.Context.Span, out bool isPromotion) is var changed && !isPromotion)
                {
                    member = member with { PeerUrls = changed.PeerUrls };
                }
            }
            else if (EntryPayload.ReadMembership(entry.Data)?.ClusterMemberAttrSet is { MemberAttributes: { } attributes } set
                && set.MemberID == id)
            {
                member = member with { Name = attributes.Name, ClientUrls = [.. attributes.ClientUrls] };
            }
        }

        return member.PeerUrls.Count > 0 ? member : null;
    }

    /// <summary>
    /// Whether the logs of two members differ at an index that both know to be committed. They then belong to different clusters.
    /// </summary>
    public bool Contradicts(DirectoryReport other)
    {
        ulong common = Math.Min(Math.Min(State.Commit, LastIndex), Math.Min(other.State.Commit, other.LastIndex));
        return TermAt(common) is { } own && other.TermAt(common) is { } theirs && own != theirs;
    }

    private ulong? TermAt(ulong index) =>
        Entries.Count > 0 && index >= Entries[0].Index && index <= Entries[^1].Index
            ? Entries[(int)(index - Entries[0].Index)].Term : null;

    private static long RevisionOf(Backend backend)
    {
        using BoltReadTransaction transaction = backend.BeginCopy();
        return StateDigest.CurrentRevision(backend, transaction);
    }
}
