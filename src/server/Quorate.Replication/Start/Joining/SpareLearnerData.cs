using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// The data of a spare that has become a learner, and has never voted. If the cluster removes that learner again, its data is
/// deleted, so that the host is a spare once more. The file <c>member/spare</c> has the learner's id, and marks a deletion until
/// that is complete. The data of a former voter is deleted or set aside under the same protection.
/// </summary>
internal sealed class SpareLearnerData(IFileSystem files, string dataDirectory, string logDirectory)
{
    /// <summary>The folder beside <c>member</c> that holds the data which was last set aside, as a data directory.</summary>
    public const string AsideFolder = NearbyData.AsideFolder;

    private const string Discarded = "discarded";
    private const string Moving = "set-aside";

    private readonly MemberMarkerFiles _record = new(files, dataDirectory);

    /// <summary>
    /// The number of voters that the cluster had before this member removed its own former id after a lost disk; it is stored
    /// only if it exceeds --voters. It is 0 if none is stored, and again once the cluster has regained that size.
    /// </summary>
    public int FormerVoters
    {
        get => int.TryParse(_record.FormerVoters.Read().FirstOrDefault(), out int voters) ? voters : 0;
        set => _record.FormerVoters.Write($"{value}");
    }

    public string AsidePath => $"{dataDirectory}/{AsideFolder}";

    /// <summary>A separate log stays on its own disk. A copy to the other one might not fit, and would not be atomic.</summary>
    private string AsideLog => Path.GetFullPath(logDirectory) == Path.GetFullPath($"{_record.Directory}/wal")
        ? $"{AsidePath}/member/wal" : $"{logDirectory}/{AsideFolder}";

    public static SpareLearnerData In(MemberOptions options) => new(options.Files, options.DataDirectory, options.LogDirectory);

    /// <summary>
    /// Whether a member joined as a spare, and has not finished joining. The file <c>member/spare</c> holds its id until
    /// <see cref="PostJoinReconciler"/> sees it in its intended role.
    /// </summary>
    public static bool IsSpare(MemberOptions member, ulong id) => member.CanBeSpare && In(member).IsOf(id);

    public void Begin(ulong learner) => _record.Spare.Write($"{learner:x}");

    public bool IsOf(ulong member) => _record.Spare.Read().FirstOrDefault() == $"{member:x}";

    /// <summary>Removes the markers of a spare, so that the data counts as that of an ordinary member from now on.</summary>
    public void Keep()
    {
        _record.FormerVoters.Delete();
        _record.Spare.Delete();
    }

    public void Discard()
    {
        _record.Spare.Write(Discarded);
        FinishDiscarding();
    }

    /// <summary>
    /// Moves the data to <see cref="AsidePath"/>, in place of an earlier copy. If that is of another cluster, it may be the last
    /// one, so it stays. The present data, which a majority continues, is then deleted, and the result is false.
    /// </summary>
    public bool SetAside()
    {
        if (MeasureAside() > 0 && !HasAsideOf(_record.Lineage.Read()))
        {
            Discard();
            return false;
        }

        DeleteAside();
        _record.Spare.Write(Moving);
        FinishDiscarding();
        return true;
    }

    /// <summary>
    /// Whether data was set aside, and a cluster of this lineage continues it. Other data may be the last copy.
    /// </summary>
    public bool HasAsideOf(Lineage? cluster) => files.DirectoryExists(AsidePath)
        && new MemberMarkerFiles(files, AsidePath).Lineage.Read() is var own
        && (own is null ? cluster is null : cluster is not null && !Lineage.Differ(own, cluster));

    /// <summary>Deletes the data that was set aside, if there is any.</summary>
    public void DeleteAside()
    {
        Clear(AsideLog, IsLog, target: null);
        if (files.DirectoryExists(AsidePath))
        {
            files.DeleteDirectory(AsidePath);
            files.SyncDirectory(dataDirectory);
        }
    }

    /// <summary>Returns the bytes of the database that was set aside; 0 if there is none.</summary>
    public long MeasureAside()
    {
        string path = $"{AsidePath}/member/snap/db";
        using IFile? database = files.FileExists(path) ? files.Open(path, OpenMode.Read) : null;
        return database?.Length ?? 0;
    }

    /// <summary>
    /// Completes a deletion or move that was begun, possibly before a crash. A start must call this before anything else
    /// reads the directory, which could otherwise be taken for a member with half of its files.
    /// </summary>
    public void FinishDiscarding()
    {
        if (_record.Spare.Read() is [(Discarded or Moving) and var mark, ..])
        {
            string? Target(string folder) => mark == Moving ? folder : null;
            Clear(logDirectory, IsLog, Target(AsideLog));
            Clear($"{_record.Directory}/snap", IsTemporary, target: null);
            Clear($"{_record.Directory}/snap", _ => true, Target($"{AsidePath}/member/snap"));
            Clear(_record.Directory, path => path != _record.Spare.Path, Target($"{AsidePath}/member"));
            Keep();
        }
    }

    /// <summary>
    /// Removes the mark of a deletion or move before a member runs, whose data a later start would otherwise discard. The mark
    /// can remain if its disk was mounted late, or if this start has no --join.
    /// </summary>
    public void ForgetDiscarding()
    {
        if (_record.Spare.Read() is [Discarded or Moving, ..])
        {
            _record.Spare.Delete();
        }
    }

    /// <summary>Deletes the files of the write-ahead log, but no other files that the directory of --wal-dir may hold.</summary>
    public void DeleteLog() => Clear(logDirectory, IsLog, target: null);

    private static bool IsLog(string path) => path.EndsWith(".wal", StringComparison.Ordinal);

    /// <summary>Whether a file holds no data of the member, like the reserve of disk space or an unfinished copy.</summary>
    private static bool IsTemporary(string path) => Path.GetFileName(path).StartsWith("db.tmp", StringComparison.Ordinal);

    /// <param name="target">The directory to which the selected files are moved; null deletes them.</param>
    private void Clear(string directory, Func<string, bool> selects, string? target)
    {
        if (!files.DirectoryExists(directory))
        {
            return;
        }

        List<string> paths =
            [.. files.List(directory).Select(name => $"{directory}/{name}").Where(selects).Where(files.FileExists)];
        if (target is null)
        {
            paths.ForEach(files.Delete);
        }
        else
        {
            files.CreateDurableDirectory(target);
            paths.ForEach(path => files.Move(path, $"{target}/{Path.GetFileName(path)}"));
            files.SyncDirectory(target);
        }

        files.SyncDirectory(directory);
    }
}
