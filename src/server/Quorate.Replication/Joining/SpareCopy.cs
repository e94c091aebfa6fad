using Quorate.Replication.Membership;
using Quorate.Storage.Files;

namespace Quorate.Replication.Joining;

/// <summary>
/// The data of a spare that has become a learner, and has never voted. If it is removed again, the copy is deleted, so that the
/// host is a spare once more. The file <c>member/spare</c> has the learner's id, and marks a deletion until that is complete.
/// </summary>
internal sealed class SpareCopy(IFileSystem files, string dataDirectory, string logDirectory)
{
    private const string Discarded = "discarded";

    private readonly string _directory = $"{dataDirectory}/member";

    /// <summary>The size of the cluster before this member gave up the id of its lost disk; 0 if it has not.</summary>
    public int FormerVoters
    {
        get => int.TryParse(files.ReadLines(VotersPath).FirstOrDefault(), out int voters) ? voters : 0;
        set
        {
            files.CreateDurableDirectory(_directory);
            files.WriteLines(VotersPath, $"{value}");
        }
    }

    private string Path => $"{_directory}/spare";

    private string VotersPath => $"{_directory}/former-voters";

    public void Begin(ulong learner)
    {
        files.CreateDurableDirectory(_directory);
        files.WriteLines(Path, $"{learner:x}");
    }

    public bool IsOf(ulong member) => files.ReadLines(Path).FirstOrDefault() == $"{member:x}";

    /// <summary>From now on, the data is that of an ordinary member.</summary>
    public void Keep()
    {
        foreach (string path in new[] { VotersPath, Path }.Where(files.FileExists))
        {
            files.Delete(path);
            files.SyncDirectory(_directory);
        }
    }

    public void Discard()
    {
        files.WriteLines(Path, Discarded);
        FinishDiscarding();
    }

    /// <summary>Must be called before anything else looks at the directory.</summary>
    public void FinishDiscarding()
    {
        if (files.ReadLines(Path) is [Discarded, ..])
        {
            // --wal-dir may have other files too.
            DeleteFiles(logDirectory, path => path.EndsWith(".wal", StringComparison.Ordinal));
            DeleteFiles($"{_directory}/snap", _ => true);
            DeleteFiles(_directory, path => path != Path);
            Keep();
        }
    }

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
