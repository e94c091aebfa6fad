using Grpc.Core;
using Quorate.Client.Connections;
using Quorate.Protocol;

namespace Quorate.Client.Members;

/// <summary>
/// Adds or replaces a member, as a <see cref="MemberChangeGoal"/> describes. It reads the state of the cluster, performs the
/// single next step, and reads the state again.
/// </summary>
/// <remarks>
/// <para>
/// Each step is derived from the cluster's current state, and not from a record of earlier steps. So it does not matter whether a
/// response was lost, a joining member has done a step itself, or the operation was cancelled and started again. The little that
/// is remembered, such as how long a member has been silent, a new run can observe again.
/// </para>
/// <para>
/// The order of the steps protects the quorum. The new member joins as a learner, which does not count towards it, and is
/// promoted only when it has caught up. An old member that is up is removed only after that. One that is down can be removed
/// first, but only if the failure has lasted and the remaining voters that are up still form a quorum.
/// </para>
/// </remarks>
internal sealed class MemberChanger(ClusterObserver observer, TimeProvider time, MemberChangeGoal goal,
    IProgress<MemberChangeProgress>? progress, CancellationToken cancellation)
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// How long a member must be silent, or the cluster be without a leader, before that counts as a failure. Members need 5 s to
    /// notice a silent peer, and count a peer as connected only 5 s after it has connected, so a shorter observation could be out
    /// of date.
    /// </summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(6);

    private ClusterObservation _look = null!;
    private string _conditions = "";
    private long _unchangedSince;
    private long? _refusedSince;
    private ulong? _earlierCommit;
    private MemberChangeProgress? _reported;
    private long _reportedAt;
    private MemberInfo? _result;

    private ClusterVerdict Verdict => _look.Verdict;

    /// <summary>
    /// Whether the existence of a leader, and the set of members that are up, have not changed for <c>s_patience</c>. A failure
    /// that is seen then is taken as real, and not as a passing one.
    /// </summary>
    private bool IsLasting => time.GetElapsedTime(_unchangedSince) >= s_patience;

    /// <summary>
    /// Whether the cluster refused a change of membership only because members have not yet started, connected or caught up. Such
    /// a request had no effect, and can be repeated later.
    /// </summary>
    public static bool IsNotReady(EtcdException error) =>
        error.Kind is EtcdErrorKind.UnhealthyCluster or EtcdErrorKind.NotEnoughStartedMembers or EtcdErrorKind.LearnerNotReady;

    /// <summary>Returns the new member when the goal is reached.</summary>
    public static async Task<MemberInfo> RunAsync(ClusterConnection client, MemberChangeGoal goal,
        IProgress<MemberChangeProgress>? progress, CancellationToken cancellation)
    {
        await using var observer = new ClusterObserver(client);
        return await new MemberChanger(observer, client.Options.TimeProvider, goal, progress, cancellation).RunAsync()
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Whether an error shows that the cluster has changed since its state was last read, for example because the step is done
    /// already. The caller then reads the state again instead of failing.
    /// </summary>
    private static bool IsOutdated(EtcdException error) => error.Kind is EtcdErrorKind.MemberNotFound
        or EtcdErrorKind.MemberNotLearner or EtcdErrorKind.PeerUrlsExist or EtcdErrorKind.MemberExists or EtcdErrorKind.NotLeader
        or EtcdErrorKind.BadLeaderTransferee;

    private async Task<MemberInfo> RunAsync()
    {
        await LookAsync().ConfigureAwait(false);
        while (true)
        {
            if (!Verdict.HasLeader && Verdict.VotersUp < Verdict.Quorum && IsLasting)
            {
                throw new EtcdException(EtcdErrors.NoLeader.Code, EtcdErrors.NoLeader.Message)
                {
                    Advice = string.Join('\n', Verdict.Concerns),
                };
            }

            await TryAsync(StepAsync).ConfigureAwait(false);
            if (_result is not null)
            {
                return _result;
            }

            do
            {
                await Task.Delay(s_pause, time, cancellation).ConfigureAwait(false);
            }
            while (!await TryAsync(LookAsync).ConfigureAwait(false));
        }
    }

    /// <summary>
    /// Runs a step, or a reading of the cluster's state. Returns false if it failed with an error that may go away, so that the
    /// caller reads the state again and retries.
    /// </summary>
    private async Task<bool> TryAsync(Func<Task> action)
    {
        try
        {
            await action().ConfigureAwait(false);
            return true;
        }
        catch (EtcdException error) when (error is { Kind: EtcdErrorKind.NotLeader, Advice: { } advice })
        {
            // Only the leader accepts this login, and it did not respond to this client.
            Wait(advice);
            return false;
        }
        catch (EtcdException error) when (IsOutdated(error))
        {
            return false;
        }
        catch (EtcdException error) when (error.IsTransient || IsNotReady(error) || error.Kind == EtcdErrorKind.TooManyLearners)
        {
            Wait(error.Advice is null ? error.Message : $"{error.Message} ({error.Advice})");
            return false;
        }
        catch (EtcdException error) when (ClusterConnection.IsStale(error.Detail) && observer.CanLogIn)
        {
            return false;
        }
    }

    private async Task LookAsync()
    {
        _earlierCommit = _look?.Verdict.Members.Max(member => member.AppliedIndex + member.Lag);

        // _conditions records whether there is a leader and which members are up. Clear it before reading the state: if the
        // reading fails, the observation has a gap, so the next reading must count as a change and restart _unchangedSince.
        (string before, _conditions) = (_conditions, "");
        _look = await observer.LookAsync(cancellation).ConfigureAwait(false);
        _conditions = $"{Verdict.HasLeader} {string.Join(' ', Verdict.Members.Select(member => $"{member.Id}:{member.IsUp}"))}";
        if (_conditions != before)
        {
            (_unchangedSince, _refusedSince) = (time.GetTimestamp(), null);
        }
    }

    private async Task StepAsync()
    {
        // Without a leader, the list of members may be outdated, so no step is taken.
        if (!Verdict.HasLeader)
        {
            Wait($"the cluster {Verdict.Summary}");
            return;
        }

        if (!goal.IsResolved)
        {
            goal.Resolve(Verdict);
        }

        await ((goal.OldIn(Verdict), goal.NewIn(Verdict)) switch
        {
            (null, { IsLearner: false, ClientUrls.Count: > 0 } voter) => Finish(voter),
            ({ } old, { IsLearner: false, IsUp: true } voter) => RetireAsync(old, voter),
            ({ IsUp: false } old, null) => RemoveIfDeadAsync(old),
            ({ Condition: MemberCondition.Down } old, _) when HasLastingSilence(old) && Verdict.QuorumMarginWithout(old) >= 0 =>
                RemoveAsync(old),
            ({ } old, null) when !goal.FitsBeside(old) => throw Runs(old, "is running"),
            (_, null) when goal.PeerUrls.Count > 0 => AddAsync(),
            (_, { IsLearner: true, IsUp: true, ClientUrls.Count: > 0 } learner) => PromoteAsync(learner),
            (var old, var absent) => AwaitStart(old, absent),
        }).ConfigureAwait(false);
    }

    private Task Finish(MemberObservation voter)
    {
        _result = MemberChangeGoal.InfoOf(voter);
        return Task.CompletedTask;
    }

    /// <summary>
    /// Removes the old member, which is not up, before its successor exists. The silence must have lasted, and the other voters
    /// that are up must form a quorum. The old member may only be unreachable from this client, so the other members must also
    /// have lost contact with it. That last check is skipped if the successor cannot be added first and the cluster would still
    /// tolerate a further failure after the removal, unless this client may not call the old member's URLs.
    /// </summary>
    private async Task RemoveIfDeadAsync(MemberObservation old)
    {
        int spare = Verdict.QuorumMarginWithout(old);
        bool canAdd = goal.PeerUrls.Count > 0 && goal.FitsBeside(old);
        if (spare < 0)
        {
            MemberObservation? unasked = Verdict.Members.FirstOrDefault(each => each is { WhyNotAsked: not null, IsUp: false });
            Wait($"too few of the other voters respond to remove {old.Label}"
                + (unasked is null ? "" : $"; {unasked.Label} cannot be asked: {unasked.WhyNotAsked}"));
        }
        else if (!HasLastingSilence(old))
        {
            Wait($"{old.Label} does not respond; confirming that it is down");
        }
        else if (old.Condition == MemberCondition.Down || (spare > 0 && !canAdd && old.WhyNotAsked is null)
            || await KeepsRefusingToAddAsync(old, canAdd).ConfigureAwait(false))
        {
            await RemoveAsync(old).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Finds out whether the other members have also lost their connections to the old one, and returns true once that has lasted
    /// for <c>s_patience</c>. Go etcd reveals the state of its connections in only one way: it refuses to add a member while too
    /// few voters are connected. So this method tries to add the learner. If that succeeds, the old member can stay until the
    /// end. If <c>canAdd</c> is false, because the learner's peer URLs are unknown or still belong to the old member, the request
    /// names the leader's own peer URLs. etcd refuses such duplicates, but only after it has checked the connections, so this
    /// probe changes nothing (spec 03 §3.2).
    /// </summary>
    private async Task<bool> KeepsRefusingToAddAsync(MemberObservation old, bool canAdd)
    {
        try
        {
            await (canAdd ? AddAsync() : RequestLearnerAsync(Verdict.Members.First(member => member.IsLeader).PeerUrls))
                .ConfigureAwait(false);
            return false;
        }
        catch (EtcdException error) when (error.Kind == EtcdErrorKind.UnhealthyCluster)
        {
            Wait($"{old.Label} does not respond; confirming that it is down");
            _refusedSince ??= time.GetTimestamp();
            return time.GetElapsedTime(_refusedSince.Value) >= s_patience;
        }
        catch (EtcdException error) when (!canAdd && error.Kind == EtcdErrorKind.PeerUrlsExist)
        {
            throw Runs(old, "is not up as seen from here, but the other members do not miss it");
        }
    }

    private ArgumentException Runs(MemberObservation old, string state) => new($"{old.Label} {state}. To replace a member that "
        + $"runs, give {(goal.PeerUrls.Count > 0 ? "other" : "the")} peer URLs for the new one; or stop it first");

    private async Task AddAsync()
    {
        MemberAddResponse added = await RequestLearnerAsync(goal.PeerUrls).ConfigureAwait(false);
        goal.PeerUrls = [.. added.Member.PeerURLs];
        Report(new(MemberChangeStep.Added, $"Added learner {added.Member.ID:x} at {string.Join(',', goal.PeerUrls)}"));
    }

    private Task<MemberAddResponse> RequestLearnerAsync(IReadOnlyList<string> urls) => CallAsync(null, (calls, options) =>
        new Cluster.ClusterClient(calls).MemberAddAsync(new MemberAddRequest { IsLearner = true, PeerURLs = { urls } }, options));

    private Task AwaitStart(MemberObservation? old, MemberObservation? absent)
    {
        if (absent is { WhyNotAsked: { } reason })
        {
            Wait($"the new member {absent.Label} cannot be asked: {reason}");
        }
        else if (absent is { ClientUrls.Count: > 0 })
        {
            Wait($"the new member {absent.Label} does not respond at {string.Join(',', absent.ClientUrls)}");
        }
        else if (absent is { IsUp: true })
        {
            Report(new(MemberChangeStep.CatchingUp, $"Learner {absent.Label} has connected and is copying the data"));
        }
        else
        {
            // Later restarts of the new member use the same command line. So its --join URLs omit the old member, which is about
            // to be removed, unless the old member is the only voter.
            MemberObservation[] voters = [.. Verdict.Members.Where(member => !member.IsLearner && member.ClientUrls.Count > 0)];
            Report(new(MemberChangeStep.WaitingForStart, $"Waiting for {goal.Name ?? "the new member"} to start")
            {
                Name = goal.Name,
                MaxLearners = Verdict.MaxLearners,
                Security = ClusterSecurity.Of(voters),
                JoinUrls = [.. voters.Where(voter => voter != old || voters.Length == 1)
                    .SelectMany(voter => voter.JoinUrls).Distinct()],
                Addition = absent is null ? null
                    : new(MemberChangeGoal.InfoOf(absent), [.. Verdict.Members.Select(MemberChangeGoal.InfoOf)]),
            });
        }

        return Task.CompletedTask;
    }

    /// <summary>
    /// Promotes the learner once it has caught up. This is safe even while other voters are down: the promotion adds one voter
    /// that is up, and raises the quorum by at most one.
    /// </summary>
    private async Task PromoteAsync(MemberObservation learner)
    {
        if (HasCaughtUp(learner))
        {
            await CallAsync(null, (calls, options) => new Cluster.ClusterClient(calls)
                .MemberPromoteAsync(new MemberPromoteRequest { ID = learner.Id }, options)).ConfigureAwait(false);
            Report(new(MemberChangeStep.Promoted, $"Promoted {Describe(learner)} to a voter"));
        }
    }

    /// <summary>
    /// Whether a member has no lag, or has applied everything that was committed when the cluster's state was read the time
    /// before. This is stricter than Go etcd, which promotes a learner that still lacks a tenth of the log. If this client cannot
    /// reach the member, its lag is unknown, and the leader's own check has to suffice.
    /// </summary>
    private bool HasCaughtUp(MemberObservation member)
    {
        if (member.Lag is null or 0 || member.AppliedIndex >= _earlierCommit)
        {
            return true;
        }

        Report(new(MemberChangeStep.CatchingUp, $"{member.Label} is catching up: {member.Lag} entries behind"));
        return false;
    }

    /// <summary>
    /// Removes the old member after its successor has become a voter and has caught up. If the old member is the leader and this
    /// client can reach it, this call only transfers the leadership to the successor, and a later step removes the member.
    /// </summary>
    private async Task RetireAsync(MemberObservation old, MemberObservation successor)
    {
        // While another voter is down, keep the old member if it is up itself, or if the voters that are up would be no quorum
        // after its removal. Tolerating a further failure matters more than finishing the replacement.
        MemberObservation? down = Verdict.Members
            .FirstOrDefault(each => each is { IsLearner: false, IsUp: false } && each != old);
        if (down is not null && (old.IsUp || Verdict.QuorumMarginWithout(old) < 0))
        {
            Wait($"voter {down.Label} is not up; {old.Label} stays until that one is back or removed");
            return;
        }

        if (!HasCaughtUp(successor))
        {
            return;
        }

        if (old.IsLeader && _look.Urls.TryGetValue(old.Id, out string? url))
        {
            await observer.Calls.CallAsync(url, (calls, options) => new Maintenance.MaintenanceClient(calls)
                .MoveLeaderAsync(new MoveLeaderRequest { TargetID = successor.Id }, options), cancellation).ConfigureAwait(false);
            Report(new(MemberChangeStep.LeaderMoved, $"Moved the leadership to {Describe(successor)}"));
            return;
        }

        // Finish without reading the state again, because the removed member may have been the only one that this client can
        // reach.
        await RemoveAsync(old).ConfigureAwait(false);
        _result = MemberChangeGoal.InfoOf(successor);
    }

    private async Task RemoveAsync(MemberObservation old)
    {
        await CallAsync(old, (calls, options) => new Cluster.ClusterClient(calls)
            .MemberRemoveAsync(new MemberRemoveRequest { ID = old.Id }, options)).ConfigureAwait(false);
        Report(new(MemberChangeStep.Removed, $"Removed {Describe(old)} at {string.Join(',', old.PeerUrls)}"));
    }

    private bool HasLastingSilence(MemberObservation member) =>
        IsLasting || (member.Condition == MemberCondition.Down && member.LastContact >= s_patience);

    /// <summary>
    /// Calls a voter that answered when the cluster's state was last read, preferably the leader. If a load balancer has led only
    /// to a learner, the call goes to the client's own endpoints.
    /// </summary>
    /// <param name="avoided">A member that is called only if no other voter has answered.</param>
    private Task<T> CallAsync<T>(MemberObservation? avoided, Func<CallInvoker, CallOptions, AsyncUnaryCall<T>> call)
    {
        string? url = Verdict.Members
            .Where(each => each is { IsLearner: false, Condition: MemberCondition.Running } && _look.Urls.ContainsKey(each.Id))
            .OrderBy(each => each == avoided).ThenByDescending(each => each.IsLeader)
            .Select(each => _look.Urls[each.Id]).FirstOrDefault();
        return observer.Calls.CallAsync(url, call, cancellation);
    }

    private static string Describe(MemberObservation member) =>
        member.Name.Length > 0 ? $"{member.Name} ({member.Id:x})" : member.Label;

    private void Wait(string reason) => Report(new(MemberChangeStep.Waiting, $"Waiting: {reason}"));

    /// <summary>
    /// Passes a report to the caller, unless it equals the previous one. The new member's lag changes all the time, so
    /// consecutive <c>CatchingUp</c> reports are at least <c>s_patience</c> apart.
    /// </summary>
    private void Report(MemberChangeProgress report)
    {
        bool isSame = report.Text == _reported?.Text && report.Addition == _reported.Addition;
        bool isEarly = report.Step == MemberChangeStep.CatchingUp && report.Step == _reported?.Step
            && time.GetElapsedTime(_reportedAt) < s_patience;
        if (!isSame && !isEarly)
        {
            (_reported, _reportedAt) = (report, time.GetTimestamp());
            progress?.Report(report);
        }
    }
}
