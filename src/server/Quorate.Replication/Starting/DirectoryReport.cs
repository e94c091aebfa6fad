using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Lifecycle;
using Quorate.Replication.Membership;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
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

    /// <summary>What a member without special flags would decide on this directory.</summary>
    internal StartKind Decision { get; private init; }

    /// <summary>The error with which that member would refuse to start; null if it starts.</summary>
    internal BootstrapException? Refusal { get; private init; }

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

    private bool HasUnconfirmedMembers { get; init; }

    private ClusterMember? Former { get; init; }

    /// <summary>Reads a data directory without changing it.</summary>
    /// <param name="databases">The file system to open databases in. It must not make writes permanent.</param>
    /// <param name="wal">The directory of the write-ahead log; null for the one in the data directory.</param>
    /// <exception cref="StorageException">The log, the database or a necessary snapshot file is damaged or missing.</exception>
    /// <exception cref="FormatException">The log or the database contains data that etcd does not write.</exception>
    /// <exception cref="BootstrapException">The data is of a version of etcd that Quorate does not speak.</exception>
    /// <exception cref="IOException">The log and the database belong to different clusters.</exception>
    public static DirectoryReport Read(IFileSystem databases, string path, string? wal)
    {
        LocalFileSystem files = LocalFileSystem.Instance;
        string logs = wal ?? $"{path}/member/wal", snapshots = $"{path}/member/snap";
        WalSnapshot start = WriteAheadLog.Snapshots(files, logs).MaxBy(snapshot => snapshot.Index);
        var saved = new SnapshotFiles(files, snapshots);
        string file = saved.PathOf(start.Term, start.Index);
        Snapshot? snapshot = start.Index == 0 ? null : TryLoad(saved, file);
        bool isLost = start.Index > 0 && snapshot is null;

        // Prefer the database of a received snapshot, because a crash may have come before it was installed.
        string received = saved.DatabasePathOf(start.Index);
        string database = start.Index > 0 && files.FileExists(received) ? received : $"{snapshots}/db";
        using Backend backend = Open(databases, database);

        // Read the entries after the database. If the member runs, its log would otherwise seem to have lost its end.
        WalContents contents = WriteAheadLog.Read(files, logs, start);
        DirectoryReport report = Of(path, wal, backend, start, contents, (snapshot, IsComplete: !isLost));
        if (MembershipReplay.IsOfAnotherCluster(report.Applied!, report.MemberId, start, contents.Entries))
        {
            // This is no damage that could be salvaged: a recovery would apply foreign writes to the database.
            throw new IOException($"its database and the log {logs} have no member in common, so they belong to different "
                + "clusters");
        }

        if (report.HasUnconfirmedMembers)
        {
            throw new StorageException($"{StartRefusals.DescribeLoss(file)}, and the log does not confirm the members in the "
                + "database, so Quorate does not start there");
        }

        if (database != received && report.DatabaseIndex < start.Index)
        {
            report = report with { Refusal = DatabaseLostException.BehindSnapshot() };
        }

        return report with { DatabasePath = database, LostSnapshotFile = isLost ? file : null };
    }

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
            damage = report.LostSnapshotFile is { } lost ? StartRefusals.DescribeLoss(lost)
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
        return Of(path, wal, backend, start, left, (null, IsComplete: false)) with
        {
            DatabasePath = database,
            Damage = damage,
        };
    }

    private static Backend Open(IFileSystem databases, string path) =>
        Backend.Open(databases, path, new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true });

    /// <param name="before">As for <see cref="StoredState"/>.</param>
    internal static DirectoryReport Of(string path, string? wal, Backend backend, WalSnapshot start, WalContents contents,
        (Snapshot? Snapshot, bool IsComplete) before)
    {
        var options = new MemberOptions
        {
            Name = "",
            DataDirectory = path,
            WalDirectory = wal,
            PeerUrls = [],
            ClientUrls = [],
            MaxLearners = int.MaxValue,
        };
        var stored = new StoredState(options, backend, start, contents, before);
        stored.Version.CheckSupported();
        var log = new MemberLogger(null);
        StartFacts facts = stored.AddTo(new StartFacts { HasLog = true, IsFenced = new Fences(options, log).ForbidStart });
        StartKind decision = StartRules.Decide(facts);
        ulong commit = Math.Max(contents.HardState.Commit, stored.DatabaseIndex);
        var memberships = PossibleMemberships.Replay(stored.Cluster, contents.Entries, stored.DatabaseIndex, commit);
        ClusterView last = stored.Cluster.View;
        return new DirectoryReport
        {
            Path = path,
            MemberId = stored.Id,
            ClusterId = last.ClusterId,
            Cluster = last,
            StoredMembers = stored.ListedMembers,
            State = contents.HardState with { Commit = commit },
            LastIndex = stored.LastIndex,
            LastTerm = stored.LastTerm,
            DatabaseIndex = stored.DatabaseIndex,
            Revision = RevisionOf(backend),
            StorageVersion = stored.Version.Storage,
            OldEntries = contents.Entries.Count(entry => entry.Type == EntryType.Normal
                && EntryPayload.TryReadId(entry.Data.Span, out _, out bool isOld) && isOld),
            HasOldKeys = stored.HasV2Keys,
            HasIgnoredOldKeys = options.Record.V2Loss.Exists,
            HasUnconfirmedMembers = facts.HasUnconfirmedMembers,
            Lineage = options.Record.Lineage.Read(),
            IsFenced = facts.IsFenced,
            Decision = decision,
            Refusal = new StartRefusals(options, log).Find(decision, stored),
            Memberships = memberships,
            Entries = contents.Entries,
            Applied = stored.Applied,
            Former = last.Members.ContainsKey(stored.Id) ? null
                : FindFormer(stored.Id, stored.Applied, before.Snapshot, contents.Entries),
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
