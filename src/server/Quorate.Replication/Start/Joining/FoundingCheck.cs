using System.Net;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Transport;
using Quorate.Protocol.Transport.NameResolution;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Decides whether a member that waits without data may found a new cluster, with itself as the only member. The others then join
/// it.
/// </summary>
/// <remarks>
/// The members of one --join list must never found two clusters, because both would accept writes. So every member of the list
/// must confirm that it is empty and is not founding; silence does not count, since a silent host may have data. The caller must
/// mark this member as founding, by reporting that as its obstacle to anyone who asks, before it asks the others. If two members
/// try at once, each has marked itself before it asks, so at least one sees the other's mark and gives up.
/// </remarks>
internal static class FoundingCheck
{
    /// <summary>
    /// Checks that every member at the URLs of --join is empty and reachable. Returns how many of them lack --join-as-learner,
    /// and so can become voters. If a check fails, it throws an <see cref="EtcdException"/>, with the code FAILED_PRECONDITION if
    /// a flag or a data directory must change first, and with UNAVAILABLE if a later attempt may succeed.
    /// </summary>
    /// <param name="size">The number of members at the URLs; 0 for one at each URL.</param>
    public static async Task<int> CheckAsync(WaitingMember own, int size, IJoinNetwork network, IPeerTransport transport,
        CancellationToken cancellation)
    {
        if (own.StaysLearner)
        {
            throw Refused($"{own.Name} has --join-as-learner, and a learner cannot initialize a cluster");
        }

        if (size == 0 && own.JoinUrls is [string only] && EtcdUrl.Parse(only) is { IsUnix: false, Host: not "localhost" } url
            && !IPAddress.TryParse(url.Host, out _))
        {
            throw Refused($"the name in --join={only} may not lead to all members yet: give their number in --size");
        }

        EndpointResult<WaitingMember>[] outcomes = await EndpointResult<WaitingMember>.OfAllAsync(network, own.JoinUrls,
            endpoint => network.DescribeAsync(endpoint, cancellation), cancellation).ConfigureAwait(false);
        outcomes = [.. outcomes.GroupBy(each => each.Endpoint.Url).SelectMany(ofUrl => MemberHostResolver.WithoutUnused(ofUrl,
            each => each.Endpoint.Address?.Contains(':') == true, each => each.Answer is not null))];
        if (outcomes.Select(each => each.Answer?.OtherData).Prepend(own.OtherData).OfType<string>().FirstOrDefault() is { } data)
        {
            throw Refused(data);
        }

        string[] faults = [.. outcomes.Select(outcome => GetRefusalReason(outcome, own)).OfType<string>()];
        if (faults.Length > 0)
        {
            throw NotYet(string.Join("; ", faults));
        }

        WaitingMember[] members = [.. outcomes.Select(outcome => outcome.Answer!).DistinctBy(member => member.Run)];
        if (Array.Find(members, member => !member.JoinUrls.SequenceEqual(own.JoinUrls)) is { } other)
        {
            // Two members with different --join lists might not ask each other, and could then each found a cluster.
            throw Refused($"the first members must have the same --join, but {own.Name} has {string.Join(',', own.JoinUrls)}, "
                + $"and {other.Name} has {string.Join(',', other.JoinUrls)}");
        }

        string names = string.Join(", ", members.Select(member => member.Name));
        if (members.DistinctBy(member => member.Name).Count() < members.Length)
        {
            throw Refused($"each member needs its own --name, but they are {names}");
        }

        int expected = size > 0 ? size : own.JoinUrls.Count;
        if (members.Length != expected)
        {
            throw NotYet($"--join of {own.Name} leads to {members.Length} members ({names}), but --size is {expected}");
        }

        foreach (WaitingMember member in members.Where(member => member.Run != own.Run && member.PeerUrls.Count > 0))
        {
            if (await transport.ProbeAsync(member.PeerUrls, cancellation).ConfigureAwait(false) is { } failure)
            {
                throw NotYet($"{own.Name} cannot call {member.Name} at its peer URL {string.Join(',', member.PeerUrls)} "
                    + $"({failure}); check the firewall, DNS and the peer certificates");
            }
        }

        return Array.Exists(members, member => member.Run == own.Run) ? members.Count(member => !member.StaysLearner)
            : throw NotYet($"--join of {own.Name} leads to {names}, but not to itself, so they would not find its cluster");
    }

    public static EtcdException NotYet(string reason) => new(StatusCode.Unavailable, reason);

    private static EtcdException Refused(string reason) => new(StatusCode.FailedPrecondition, reason);

    private static string? GetRefusalReason(EndpointResult<WaitingMember> outcome, WaitingMember own)
    {
        if (outcome.Answer is not { } member)
        {
            return $"{outcome.Endpoint} has not confirmed that it is empty: {outcome.Failure}";
        }

        return member.Obstacle is null || member.Run == own.Run ? null : $"{member.Name} {member.Obstacle}";
    }
}
