using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Rules;

namespace Quorate.Replication.Start.Joining;

/// <summary>Makes a member with --join and without data wait until a cluster lists it, or it is asked to found one.</summary>
/// <param name="spentId">See <see cref="Joiner.SpentId"/>.</param>
internal sealed class ClusterWait(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport,
    Founder founder, MemberLogger log, ulong spentId)
{
    private readonly ClusterFinder _finder = new(network, transport);

    /// <summary>Waits for the cluster. Until the member has started, the peer port must answer no request.</summary>
    /// <exception cref="BootstrapException">Waiting cannot help.</exception>
    /// <exception cref="DataAppearedException">The start must be repeated.</exception>
    /// <exception cref="PeerUrlsChangedException">The start must be repeated.</exception>
    public async Task<JoinResult> RunAsync(CancellationToken cancellation)
    {
        await founder.AnswerProbesAsync(isSpare: false).ConfigureAwait(false);
        EmptyDirectoryWatcher directory = settings.EmptyDirectoryWatcher
            ?? new EmptyDirectoryWatcher(options.Files, options.DataDirectory, options.LogDirectory, options.Time);

        // The watcher ignores the files that were there when it began, so those must be shown to hold no data. A log, and any
        // other file that appears or changes later, counts as data.
        directory.CheckLeftovers(new DatabaseOpener(options, log, cancellation).CheckEmpty);
        founder.Directory = directory;
        JoinResult start = await WaitForIdAsync(directory, cancellation).ConfigureAwait(false);
        founder.Directory = null;
        options.Record.RecordJoined(start.Version, options.Random);
        settings.PeerHost?.Store();
        return start;
    }

    private async Task<JoinResult> WaitForIdAsync(EmptyDirectoryWatcher directory, CancellationToken cancellation)
    {
        var registration =
            new LearnerRegistration(settings, options, network, transport, _finder, directory, log) { SpentId = spentId };
        JoinResult? start = null;
        log.Info("this member has no data; looking for its cluster", ("join", settings.Urls));
        founder.TakeRequests();
        var loop = new JoinRetryLoop(options, log) { Stuck = wait => founder.Stuck = wait };
        try
        {
            await loop.RunAsync(async () =>
                (start = await StepAsync(directory, registration, cancellation).ConfigureAwait(false)) is not null,
                cancellation).ConfigureAwait(false);
            return start!;
        }
        catch (DataAppearedException appeared)
        {
            founder.RefuseRequests(Founder.IsStarting);
            await loop.RunAsync(() => CheckCompleteAsync(directory, appeared, cancellation), cancellation).ConfigureAwait(false);
            throw;
        }
        finally
        {
            founder.RefuseRequests(start is null ? "is stopping" : Founder.IsStarting);
        }
    }

    /// <summary>Returns true, which ends the wait, if the files that have appeared are complete or gone.</summary>
    private async Task<bool> CheckCompleteAsync(EmptyDirectoryWatcher directory, DataAppearedException appeared,
        CancellationToken cancellation)
    {
        if (await directory.IsCompleteOrGoneAsync(cancellation).ConfigureAwait(false))
        {
            return true;
        }

        throw JoinWaitException.ForOperator(appeared.Message,
            $"the files in {options.DataDirectory} or {options.LogDirectory} are unreadable, new or incomplete",
            "restart this member when its disks are mounted, any copy or restore has finished, and it owns the files");
    }

    private async Task<JoinResult?> StepAsync(EmptyDirectoryWatcher directory, LearnerRegistration registration,
        CancellationToken cancellation)
    {
        directory.Check();
        await registration.IdleAsync(cancellation).ConfigureAwait(false);
        (List<MemberListing> answers, List<EndpointResult<MemberListing>> failures) =
            await _finder.AskAllAsync(settings.Urls, cancellation).ConfigureAwait(false);
        if (answers.Count == 0)
        {
            answers = await _finder.AskLastListedAsync(settings.Urls, cancellation).ConfigureAwait(false);
        }

        if (settings.PeerHost is { } choice && answers.Count > 0)
        {
            ClusterMember[] listed = [.. answers.SelectMany(answer => answer.Members)];
            await choice.ReviewAsync(listed, new OwnLearnerTracker(options).HasWithdrawn, cancellation).ConfigureAwait(false);
        }

        bool hasCluster = answers.Count > 0 || failures.Exists(each => each.Error is JoinFlagException { NeedsLogin: true });

        // A voter that has lost its disk stays reachable while there is no quorum, so that status can ask why it is missing.
        bool isMissed = founder.Stuck is { MayLackQuorum: true }
            && answers.Exists(answer => answer.Members.Any(each => !each.IsLearner && each.IsAtAnyOf(options.PeerUrls)));
        await founder.AnswerProbesAsync(options.CanBeSpare && hasCluster && !isMissed).ConfigureAwait(false);
        if (answers.Count > 0)
        {
            founder.RefuseRequests($"is joining cluster {answers[0].ClusterId:x}");
            await _finder.CheckOneClusterAsync(answers, cancellation).ConfigureAwait(false);
            return await registration.StepAsync(answers, cancellation).ConfigureAwait(false);
        }

        if ((new MemberSettingsCheck(settings, options, network).FindProblem(failures.Select(each => each.Endpoint), [])
            ?? MemberSettingsCheck.FindWrongFlag(failures)) is { } problem)
        {
            founder.RefuseRequests($"cannot join: {problem.Explanation}");
            throw problem;
        }

        founder.TakeRequests();
        if (await founder.TryFoundAsync(cancellation).ConfigureAwait(false) is { } founded)
        {
            return new JoinResult(founded, options.CompatVersion, StartKind.Found);
        }

        const string Waiting = "waiting for a cluster at the URLs of --join";
        string cause = string.Join("; ", failures);
        if (founder.FindOtherData() is { } otherData)
        {
            throw new JoinWaitException(Waiting, cause, otherData);
        }

        // The callers' cluster may be working, so advice on a lost quorum could lead to a second cluster.
        if (founder.FindCallers() is not null)
        {
            string callers = network.Callers.Count > 0 ? $" from {string.Join(", ", network.Callers)}" : "";
            throw new JoinWaitException(Waiting, cause, $"members of a cluster call this one{callers}. If that is its cluster, "
                + "write their client URLs in --join, and restart this member. If --join has them already, read their logs");
        }

        throw new JoinWaitException(Waiting, cause,
            "to initialize a new cluster, run `etcdctl cluster init`. If there is one already, check --join",
            mayLackQuorum: true);
    }
}
