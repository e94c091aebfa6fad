using Quorate.Auth;
using Quorate.Mvcc.Backing;
using Quorate.Raft.Messages;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Rules;
using Quorate.Storage;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start.Bootstrap;

/// <summary>The state of a member according to the log and the database in its data directory.</summary>
internal sealed record DirectoryReport
{
    /// <param name="before">As for <see cref="StoredState"/>.</param>
    public DirectoryReport(string path, string? wal, Backend backend, WalSnapshot start, WalContents contents,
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
        Path = path;
        Stored = new StoredState(options, backend, start, contents, before);
        Stored.Version.CheckSupported();
        var log = new MemberLogger(null);
        IsFenced = new Fences(options, log).ForbidStart;
        HasUnfinishedRaise = options.Record.Lineage.ReadFence()?.Error == StartRefusals.UnfinishedRaise;
        Facts = Stored.ReadFacts();
        var opening = new OpeningFacts { Forces = false, IsFenced = IsFenced };
        BrokenRule = StartRules.MayOpen(opening) ? StartRules.CheckData(opening, Facts) : StartRefusal.Fenced;
        Refusal = BrokenRule is { } rule ? new StartRefusals(options, log).Describe(rule, Stored) : null;
        Lineage = options.Record.Lineage.Read();
        Memberships = PossibleMemberships.Replay(Stored.Cluster, Entries, DatabaseIndex, State.Commit);
        Cluster = Stored.Cluster.View;
        LastKnown = Cluster.Members.GetValueOrDefault(MemberId) ?? FindFormer(before.Snapshot) ?? Member;
        RolesWithEmptyKey = EmptyKeyGrants.RolesIn(backend);
        using BoltReadTransaction transaction = backend.BeginCopy();
        Revision = StateDigest.CurrentRevision(backend, transaction);
    }

    public string Path { get; }

    public StoredState Stored { get; }

    /// <inheritdoc cref="OpeningFacts.IsFenced"/>
    public bool IsFenced { get; }

    /// <summary>Whether a forced start was interrupted, so that the database may have a raise that the log lacks.</summary>
    public bool HasUnfinishedRaise { get; }

    /// <summary>What a member without special flags would know about this directory.</summary>
    public DataFacts Facts { get; }

    /// <summary>The first of the <see cref="StartRules"/> that forbids that member to start; null if none does.</summary>
    public StartRefusal? BrokenRule { get; }

    /// <summary>The error with which that member would refuse to start; null if it starts.</summary>
    public BootstrapException? Refusal { get; private init; }

    /// <summary>The lineage in <c>member/history</c>.</summary>
    public Lineage? Lineage { get; }

    public PossibleMemberships Memberships { get; }

    /// <summary>The membership after all changes in the log, even those that are not known to be committed.</summary>
    public ClusterView Cluster { get; }

    /// <summary>The revision of the store at <see cref="DatabaseIndex"/>.</summary>
    public long Revision { get; }

    /// <inheritdoc cref="EmptyKeyGrants.RolesAmong"/>
    public IReadOnlyList<string> RolesWithEmptyKey { get; }

    /// <summary>
    /// Why a recovery cannot continue the log, for example because it is damaged or its snapshot file is lost; null if
    /// <c>ReadOrSalvage</c> has found no such fault, or was not used.
    /// </summary>
    public string? Damage { get; private init; }

    /// <summary>
    /// The path of the newest snapshot's file, if it is missing, damaged or unreadable; otherwise null. A report of a salvaged
    /// log says that in <c>Damage</c> instead.
    /// </summary>
    public string? LostSnapshotFile { get; private init; }

    /// <summary>Why the database cannot be used, so that the report comes from the log alone; otherwise null.</summary>
    public string? DatabaseLoss { get; init; }

    /// <summary>The file that the database was read from.</summary>
    public string DatabasePath { get; private init; } = "";

    public ulong MemberId => Stored.Id;

    public ulong ClusterId => Cluster.ClusterId;

    public HardState State => Stored.HardState with { Commit = Math.Max(Stored.HardState.Commit, DatabaseIndex) };

    public ulong LastIndex => Stored.LastIndex;

    public ulong LastTerm => Stored.LastTerm;

    public ulong DatabaseIndex => Stored.DatabaseIndex;

    /// <summary>The highest term that the member has seen.</summary>
    public ulong Term => Math.Max(State.Term, LastTerm);

    /// <summary>Number of entries after the newest snapshot that only etcd 3.4 to 3.6 can read.</summary>
    public int OldEntries => Entries.Count(entry =>
        entry.Type == EntryType.Normal && EntryPayload.TryReadId(entry.Data.Span, out _, out bool isOld) && isOld);

    /// <summary>Number of entries after the newest snapshot that only etcd 3.4 and 3.5 can apply.</summary>
    public int OldRequests => Entries.Count(V2DataDetector.IsRequestFor);

    /// <summary>
    /// The member's entry in the membership; without a name and URLs if it is not listed, as after its removal.
    /// </summary>
    public ClusterMember Member => Cluster.Members.GetValueOrDefault(MemberId) ?? new ClusterMember(MemberId, [], "", [], false);

    /// <summary>Like <see cref="Member"/>, but with what the directory still knows about a member that was removed.</summary>
    public ClusterMember LastKnown { get; }

    public IReadOnlyList<ulong> Voters => Cluster.ToConfState().Voters;

    /// <summary>
    /// Whether a recovery must write a new log with <c>WalRebuilder</c>, because this one is damaged, removes its own member,
    /// or may not lead to the database's revision.
    /// </summary>
    public bool NeedsNewLog => Damage is not null || Facts.IsRemoved || HasUnfinishedRaise;

    private List<Entry> Entries => Stored.Entries;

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
        var report = new DirectoryReport(path, wal, backend, start, contents, (snapshot, IsComplete: !isLost));
        if (MembershipReplay.IsOfAnotherCluster(report.Stored.Applied, report.MemberId, start, contents.Entries))
        {
            // This is no damage that could be salvaged: a recovery would apply foreign writes to the database.
            throw new IOException($"its database and the log {logs} have no member in common, so they belong to different "
                + "clusters");
        }

        if (report.Facts.HasUnconfirmedMembers)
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
        return new DirectoryReport(path, wal, backend, start, left, (null, IsComplete: false)) with
        {
            DatabasePath = database,
            Damage = damage,
        };
    }

    private static Backend Open(IFileSystem databases, string path) =>
        Backend.Open(databases, path, new BoltOptions { InitialMapSize = 0, UnsafeNoSync = true });

    /// <summary>
    /// Collects the name and the URLs of a member that the membership does not list; null if no peer URL is found.
    /// </summary>
    private ClusterMember? FindFormer(Snapshot? snapshot)
    {
        IEnumerable<ClusterMember> saved = snapshot is { Data.Length: > 0 } ? V2Membership.Parse(snapshot.Data).Members : [];
        ClusterMember member = Stored.Applied.Sorted.Concat(saved).FirstOrDefault(each => each.Id == MemberId) ?? Member;
        foreach (Entry entry in Entries)
        {
            if (entry.Type == EntryType.ConfChange)
            {
                if (RaftWire.DecodeConfChange(entry.Data) is { Context.Length: > 0 } change && change.NodeId == MemberId
                    && ClusterMember.FromJson(change.Context.Span, out bool isPromotion) is var changed && !isPromotion)
                {
                    member = member with { PeerUrls = changed.PeerUrls };
                }
            }
            else if (EntryPayload.ReadMembership(entry.Data)?.ClusterMemberAttrSet is { MemberAttributes: { } attributes } set
                && set.MemberID == MemberId)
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
}
