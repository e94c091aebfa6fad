using System.Collections.Concurrent;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;
using Outcome = Quorate.Protocol.Verdicts.DrainResponse.Types.Outcome;

namespace Quorate.Replication.Spares;

/// <summary>
/// Responds to "member drain": records that a host is to leave, and says whether it can be destroyed yet. It does not move the
/// host's seat, which is its position as a voter. <see cref="SpareOfferHandler"/> does that when a spare next offers itself.
/// </summary>
internal sealed class DrainHandler(MemberContext local, SeatChangeProposer changes, ReadBarrier reads)
{
    /// <summary>
    /// The voters that are being drained, by name. They are kept briefly after their removal, so that the leader can still check
    /// at their peer URLs whether they have shut down.
    /// </summary>
    private readonly ConcurrentDictionary<string, (ClusterMember Member, long At)> _leaving = [];
    private readonly SurplusVoterRemoval _surplus = new(local, changes);

    public async Task<DrainResponse> RespondAsync(DrainRequest request)
    {
        string name = request.Name;
        bool isKnown = request.WasKnown || local.Spares.WasDraining(name) || MemberNamed(name) is not null
            || local.Spares.All.Any(spare => spare.Name == name);
        if (isKnown)
        {
            local.Spares.NoteDrain(name);
        }

        RememberSeat(name);
        var response = new DrainResponse
        {
            IsKnown = isKnown,
            SpareUrls =
            {
                local.Spares.WithLearners.Where(spare => spare.Obstacle.Length == 0)
                    .SelectMany(spare => DialableUrls.Of(spare.ClientUrls, spare.PeerUrls)),
            },
        };
        try
        {
            (response.Outcome, response.Reason) = local.IsLeader switch
            {
                false => (Outcome.NotLeader, ""),

                // Refuse an unknown name. If a mistyped name were reported as drained, the operator would destroy a host that
                // still votes.
                _ when !isKnown => (Outcome.Blocked, $"no member or spare has the name {name}"),
                _ => await DecideAsync(name).ConfigureAwait(false),
            };
        }
        catch (EtcdException error)
        {
            (response.Outcome, response.Reason) = (Outcome.Blocked, error.Advice ?? error.Message);
        }
        catch (OperationCanceledException)
        {
            throw EtcdErrors.ServerStopped;
        }

        return response;
    }

    /// <summary>Remembers a voter that is about to be removed, so that its drain can wait until it has shut down.</summary>
    public void RememberSeat(string name)
    {
        TimeProvider time = local.Options.Time;
        foreach (var old in _leaving.Where(each => time.GetElapsedTime(each.Value.At) > SpareList.Lifetime))
        {
            _leaving.TryRemove(old);
        }

        if (MemberNamed(name) is { IsLearner: false } member)
        {
            _leaving[name] = (member, time.GetTimestamp());
        }
    }

    private ClusterMember? MemberNamed(string name) => local.Cluster.Sorted.Where(member => member.Name == name)
        .Concat(local.Spares.WithLearners.Where(spare => spare.Name == name).Select(local.Spares.MemberOf))
        .OfType<ClusterMember>().MinBy(member => member.IsLearner);

    private async Task<(Outcome, string)> DecideAsync(string name)
    {
        // The drain is recorded, so no promotion of this host is proposed from now on. One may be in the log already, and the
        // list of members shows it only once it is applied, so wait until the whole log is. The read barrier also proves that
        // this member still leads.
        ulong last = await local.OnLoopAsync(node => node.LogEntries.LastIndex, local.Ending).ConfigureAwait(false);
        for (int rounds = 0; rounds == 0 || local.AppliedIndex < last; rounds++)
        {
            if (rounds > local.Options.ElectionTicks)
            {
                return (Outcome.Blocked, "the cluster does not commit its entries");
            }

            await (rounds == 0 ? reads.WaitAsync(local.Ending).AsTask()
                : local.Options.Time.PauseAsync(local.Options.HeartbeatInterval, local.Ending)).ConfigureAwait(false);
        }

        ClusterView view = local.Cluster;
        switch (MemberNamed(name))
        {
            case { IsLearner: false } voter:
                return await _surplus.TryAsync(view, voter).ConfigureAwait(false) ?? DescribeProgress(view, voter);
            case { } learner when !await local.PeerReports.IsReplicaAsync(local, learner).ConfigureAwait(false):
                await changes.RemoveAsync(view, learner, "it was drained", () => true).ConfigureAwait(false);
                return (Outcome.Moving, "its learner is removed");
        }

        // If the host were destroyed with open connections, its clients would wait for their timeouts. A member closes its peer
        // port after its clients' connections, so the drain is not done while the former voter still responds at its peer URL.
        if (_leaving.TryGetValue(name, out var former)
            && await local.AskAsync(former.Member, local.Ending).ConfigureAwait(false) is { IsOurs: true })
        {
            return (Outcome.Moving, "it closes the connections of its clients");
        }

        // A voter that does not know of the removal yet would still count on the vote of this host. So a majority must respond,
        // including this leader, and no response may list the host as a voter.
        PeerAnswer[] answers = [.. (await local.AskOthersAsync(view.Voters.Where(voter => local.IsConnected(voter.Id)),
            local.Ending).ConfigureAwait(false)).Where(answer => answer.IsOurs)];
        return local.IsLeader && answers.Length + 1 >= Majority.Of(view.Voters.Length)
            && answers.All(answer => answer.Cluster!.Members.All(member => member.IsLearner || member.Name != name))
            ? (Outcome.Done, "") : (Outcome.Blocked, "not all voters confirm yet that it has no seat");
    }

    private (Outcome, string) DescribeProgress(ClusterView view, ClusterMember voter)
    {
        if (SeatHandover.FindOpen(view) is { } open)
        {
            return (Outcome.Moving, $"{open.Successor.Name} takes over from {open.Predecessor.Name}");
        }

        Spare[] spares = local.Spares.WithLearners;
        if (view.Sorted.FirstOrDefault(member => member.IsLearner && local.IsConnected(member.Id)
            && (!member.HasPublished || local.PeerReports.ReportOf(member.Id) is { IsSpare: true })) is { } learner)
        {
            var finder = new SeatFinder(local, view, local.PeerReports.ReportOf, isPaused: false);
            return learner.HasPublished && finder.FindCutOff(learner) is { } cutOff
                ? (Outcome.Blocked, $"{cutOff.Name} is not connected to the successor {learner.Name}")
                : (Outcome.Moving, "a spare copies the data");
        }

        if (_surplus.FindRemedy(view, voter) is { } remedy)
        {
            return (Outcome.Blocked, remedy);
        }

        return (Outcome.Blocked, spares.Any(spare => spare.Obstacle.Length == 0)
            ? "no spare has begun to copy the data; if that lasts, their logs say why"
            : string.Join("; ", spares.Select(spare => $"{spare.Name}: {spare.Obstacle}")
                .Prepend("there is no successor: start another host with --voters")));
    }
}
