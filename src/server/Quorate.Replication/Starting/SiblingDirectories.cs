using Quorate.Replication.Joining;
using Quorate.Replication.Membership;
using Quorate.Server.Logging;
using Quorate.Server.Replication;
using Quorate.Storage.Files;

namespace Quorate.Replication.Starting;

/// <summary>
/// The other data directories on a volume that belongs to one member. After a restore into a new directory, the previous one
/// still has the old cluster, and reverted settings would start it on all members at once, with no peer left to object.
/// </summary>
internal sealed class SiblingDirectories(MemberOptions options, EtcdLog log)
{
    private readonly IFileSystem _files = options.Files;
    private readonly string _own = Path.TrimEndingDirectorySeparator(Path.GetFullPath(options.DataDirectory));

    /// <summary>
    /// Gives one of the <see cref="Fences"/> to each sibling in which a member has run. Call it only once the member belongs to a
    /// cluster, so that a mistyped directory fences nothing. Failures are logged, since a member must start on a full disk.
    /// </summary>
    public void Fence() => Attempt(_own, () =>
    {
        // A new mark at each start tells this directory from its copies, and recognizes it behind a link or a second mount.
        string mark = $"{options.Random.NextInt64():x16}";
        _files.WriteLines(MarkPath(_own), mark);
        string parent = Path.GetDirectoryName(_own) ?? _own;
        foreach (string sibling in _files.List(parent).Select(name => Path.Combine(parent, name)))
        {
            Attempt(sibling, () => Fence(sibling, mark));
        }
    });

    private static string MarkPath(string directory) => $"{directory}/member/last-start";

    private void Fence(string sibling, string ownMark)
    {
        // A restored directory that awaits its first start has neither file. Members without the flag write only the second.
        string? mark = _files.ReadLines(MarkPath(sibling)).FirstOrDefault();
        bool hasRun = mark is not null || new VersionFile(options with { DataDirectory = sibling }).Read() is not null;
        var lineage = new LineageFile(_files, $"{sibling}/member");
        if (!hasRun || mark == ownMark || lineage.ReadFence() is not null)
        {
            return;
        }

        _files.WriteLines(lineage.Path, $"{lineage.Read()}",
            $"start this member with {_own} (dataFolder in the Helm chart). To return to the old data on purpose, stop all "
            + $"members, and copy it into a new directory with `etcdutl recover {sibling}`",
            $"the data directory {sibling} was superseded by {_own}");
        log.Info("fenced a superseded data directory", ("path", sibling));
    }

    private void Attempt(string path, Action action)
    {
        try
        {
            action();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            log.Error("failed to fence superseded data directories; the next start tries again", ("path", path),
                ("error", error.Message));
        }
    }
}
