using Quorate.Replication.Membership;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Replication.Joining;

/// <summary>
/// The data of a spare that has become a learner, and has never voted. If it is removed again, the copy is deleted, so that the
/// host is a spare once more. The file <c>member/spare</c> has the learner's id, and marks a deletion until that is complete.
/// </summary>
internal sealed class SpareCopy(IFileSystem files, string dataDirectory, string logDirectory)
{
    private const string Discarded = "discarded";

    private readonly MemberRecord _record = new(files, dataDirectory);

    /// <summary>The size of the cluster before this member gave up the id of its lost disk; 0 if it has not.</summary>
    public int FormerVoters
    {
        get => int.TryParse(_record.FormerVoters.Read().FirstOrDefault(), out int voters) ? voters : 0;
        set => _record.FormerVoters.Write($"{value}");
    }

    public static SpareCopy In(MemberOptions options) => new(options.Files, options.DataDirectory, options.LogDirectory);

    public void Begin(ulong learner) => _record.Spare.Write($"{learner:x}");

    public bool IsOf(ulong member) => _record.Spare.Read().FirstOrDefault() == $"{member:x}";

    /// <summary>From now on, the data is that of an ordinary member.</summary>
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

    /// <summary>Must be called before anything else looks at the directory.</summary>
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

    /// <summary>Leaves the other files that --wal-dir may have.</summary>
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
