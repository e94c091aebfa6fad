using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Storage.Files;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Guards against starting from the wrong one of several data directories on a member's volume. After a restore into a new
/// directory, the previous directory still holds the old cluster. If the settings were reverted, all members would start that old
/// cluster at once, and no peer would be left to notice. So the directory in use fences its siblings: it marks them as not to be
/// started.
/// </summary>
internal sealed class SiblingDirectoryGuard(MemberOptions options)
{
    private const string NotFenced = "failed to fence superseded data directories; the next start tries again";
    private const string Advice = "start it with the directory that was last used or restored (dataFolder in the Helm chart). "
        + "If that data is damaged or obsolete, or the member was removed, move it into a subfolder";

    private readonly IFileSystem _files = options.Files;
    private readonly MemberLogger _log = new(options.Log);
    private readonly string _own = Path.TrimEndingDirectorySeparator(Path.GetFullPath(options.DataDirectory));

    /// <summary>
    /// Marks each other directory beside the data directory as not to be started, if a member has run in it (see
    /// <see cref="Fences"/>). Call it only once the member belongs to a cluster, so that a mistyped directory fences nothing.
    /// Failures are logged, since a member must start on a full disk.
    /// </summary>
    public void Fence() => _log.TryStore(NotFenced, () =>
    {
        // Write a new random mark at each start. A sibling with the same mark is this very directory, seen through a link or a
        // second mount, whereas a copy has an older mark.
        string mark = $"{options.Random.NextInt64():x16}";
        bool isFirstStart = !options.Record.LastStart.Exists;
        options.Record.LastStart.Write(mark);
        foreach (string sibling in List())
        {
            _log.TryStore(NotFenced, () => Fence(sibling, mark, isFirstStart));
        }
    });

    /// <summary>
    /// Throws if this member has no data, but a directory beside its own has unfenced data of the cluster that it is about to
    /// join. Without this check, a rollout with a wrong directory would replace every member, and fence the right directories.
    /// </summary>
    public void CheckJoin(IEnumerable<Lineage?> cluster)
    {
        if (ListUnfenced(lineage => lineage.IsComplete && cluster.Contains(lineage)) is { Length: > 0 } siblings)
        {
            throw new BootstrapException($"{_own} is empty, but this member has the cluster's data in {siblings}")
            {
                Advice = Advice,
            };
        }
    }

    /// <summary>
    /// Returns a message that names the directories beside this member's own whose data a new cluster would fence, or that says
    /// why they cannot be read. Returns null if there is no such data.
    /// </summary>
    public string? DescribeData()
    {
        try
        {
            return ListUnfenced(_ => true) is { Length: > 0 } siblings
                ? $"member {options.Name} has data in {siblings}. Unless it is to join a restored cluster, {Advice}" : null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return $"member {options.Name} cannot tell whether it has data beside {_own}: {error.Message}";
        }
    }

    private string ListUnfenced(Predicate<Lineage> matches) => string.Join(" and ", List().Where(sibling =>
        sibling != _own && new MemberMarkerFiles(_files, sibling).Lineage is var file
        && file.Read() is { } lineage && matches(lineage) && file.ReadFence() is null));

    private IEnumerable<string> List() => Path.GetDirectoryName(_own) is { } parent && _files.DirectoryExists(parent)
        ? _files.List(parent).Select(name => Path.Combine(parent, name)) : [];

    private void Fence(string sibling, string ownMark, bool isFirstStart)
    {
        var record = new MemberMarkerFiles(_files, sibling);
        (string? mark, LineageFile lineage) = (record.LastStart.Read().FirstOrDefault(), record.Lineage);

        // Fence only directories in which a member has run, because a freshly restored one must stay usable. One that ran with
        // fencing off has no mark of its last start, so two other signs count: the file that joining writes, and a complete
        // lineage. But a forced recovery writes a complete lineage before the member has run. So a recovered sibling is fenced
        // only at this member's first start in its own directory; one that appears later has the newer data. A directory that
        // only Go etcd has used has none of these signs, and is ignored.
        bool hasRun = mark is not null || record.Joined.Exists
            || (lineage.Read() is { IsComplete: true } known && (isFirstStart || known.Origin != LineageOrigin.Recovered));
        if (!hasRun || mark == ownMark || lineage.ReadFence() is not null)
        {
            return;
        }

        lineage.Write(lineage.Read(),
            $"start this member with {_own} (dataFolder in the Helm chart). To return to the old data on purpose, stop all "
            + $"members, and copy it into a new directory with `etcdutl recover {sibling}`",
            $"the data directory {sibling} was superseded by {_own}");
        _log.Info("fenced a superseded data directory", ("path", sibling));
    }
}
