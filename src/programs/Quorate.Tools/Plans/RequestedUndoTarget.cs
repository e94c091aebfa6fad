using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;

namespace Quorate.Tools.Plans;

/// <summary>
/// The earlier state that the user has asked an undo to go back to, before it is looked up in the cluster or a backup.
/// </summary>
/// <param name="Moment">The state to go back to, as either a revision or a time.</param>
/// <param name="Until">The last revision to undo; 0 to undo all changes up to the present.</param>
/// <param name="Head">A response header with the cluster's ID and its current revision, read just before planning.</param>
internal sealed record RequestedUndoTarget(RevisionOrTime Moment, long Until, ResponseHeader Head)
{
    /// <param name="isUnattended">
    /// Whether --yes was given, so that nobody reviews the planned writes. A time for which fewer than a majority of members
    /// report a revision is then an error, and not only a warning.
    /// </param>
    /// <exception cref="CommandException">The cluster has no such state.</exception>
    public async Task<UndoTargetState> FromClusterAsync(LivePrefixClient live, PlanOutput output, bool isUnattended,
        CancellationToken cancellation)
    {
        long revision = Moment.Revision
            ?? await FindRevisionAsync(live, output, isUnattended, cancellation).ConfigureAwait(false);
        CheckRevisions(revision);
        return UndoTargetState.InHistory(live, revision, Until, cancellation);
    }

    /// <exception cref="CommandException">The revisions are out of order, or the cluster has not reached them.</exception>
    public void CheckRevisions(long revision)
    {
        if (Math.Max(revision, Until) > Head.Revision)
        {
            throw CommandException.BadArguments(
                $"the cluster has no revision {Math.Max(revision, Until)}: it is at {Head.Revision}");
        }

        if (Until > 0 && Until < revision)
        {
            throw CommandException.BadArguments($"--until-revision {Until} is before revision {revision}, the one to go back to");
        }
    }

    private async Task<long> FindRevisionAsync(LivePrefixClient live, PlanOutput output, bool isUnattended,
        CancellationToken cancellation)
    {
        DateTimeOffset time = Moment.Time!.Value;
        RevisionTimes times = await RevisionTimes.ReadAsync(live.Client, cancellation).ConfigureAwait(false);
        long revision = Math.Min(times.Before(time), Head.Revision), around = Math.Min(times.Around(time), Head.Revision);
        output.Say($"{TimeText.Text(time)} is revision {revision}." + (around == revision ? ""
            : $" Those up to {around} were made within seconds of that time, and count as later."));
        int voters = (await live.Client.ListMembersAsync(cancellation).ConfigureAwait(false)).Count(member => !member.IsLearner);
        if (times.MembersAt(time) < Majority.Of(voters))
        {
            string doubt = $"Only {times.MembersAt(time)} of {voters} members reported the revision at that time. It is too "
                + "early if they were behind or cut off then. Name all members in --endpoints, or check it "
                + "with `etcdctl changes`.";
            output.Say(isUnattended
                ? throw new CommandException(ExitCodes.Error, $"{doubt} With --yes, give all members or --revision.")
                : doubt);
        }

        return revision;
    }
}
