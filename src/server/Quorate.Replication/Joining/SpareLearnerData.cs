using Quorate.Replication.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Replication.Joining;

/// <summary>
/// The data of a spare that has become a learner, and has never voted. If the cluster removes that learner again, its data is
/// deleted, so that the host is a spare once more. The file <c>member/spare</c> has the learner's id, and marks a deletion until
/// that is complete.
/// </summary>
internal sealed class SpareLearnerData(IFileSystem files, string dataDirectory, string logDirectory)
{
    private const string Discarded = "discarded";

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

    public static SpareLearnerData In(MemberOptions options) => new(options.Files, options.DataDirectory, options.LogDirectory);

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
    /// Completes a deletion of the data that was begun, possibly before a crash. A start must call this before anything else
    /// reads the directory, which could otherwise be taken for a member with half of its files.
    /// </summary>
    public void FinishDiscarding()
    {
        if (_record.Spare.Read() is [Discarded, ..])
        {
            DeleteLog();
            DeleteFiles($"{_record.Directory}/snap", _ => true);
            DeleteFiles(_record.Directory, path => path != _record.Spare.Path);
            Keep();
        }
    }

    /// <summary>Deletes the files of the write-ahead log, but no other files that the directory of --wal-dir may hold.</summary>
    public void DeleteLog() => DeleteFiles(logDirectory, path => path.EndsWith(".wal", StringComparison.Ordinal));

    private void DeleteFiles(string directory, Func<string, bool> selects)
    {
        if (files.DirectoryExists(directory))
        {
            files.List(directory).Select(name => $"{directory}/{name}").Where(selects).Where(files.FileExists).ToList()
                .ForEach(files.Delete);
            files.SyncDirectory(directory);
        }
    }
}
