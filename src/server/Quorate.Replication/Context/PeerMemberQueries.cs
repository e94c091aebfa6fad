using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;

namespace Quorate.Replication.Context;

/// <summary>Asks peers for /members. Nothing is cached, because safety checks depend on the responses.</summary>
internal static class PeerMemberQueries
{
    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Returns the first response that <paramref name="accepts"/> does not reject; null if none arrives in time. It asks at all
    /// URLs at once, so that a dead one delays nothing.
    /// </summary>
    public static async Task<RemoteCluster?> AskAsync(this IPeerTransport transport, IReadOnlyList<string> urls,
        CancellationToken cancellation, TimeSpan? timeout = null, Predicate<RemoteCluster>? accepts = null)
    {
        List<Task<RemoteCluster?>> asked =
            [.. urls.Select(url => transport.GetClusterAsync([url], timeout ?? s_timeout, cancellation))];
        RemoteCluster? answer = null;
        while (answer is null && asked.Count > 0)
        {
            answer = await asked.TakeFirstAsync().ConfigureAwait(false) is { } told && accepts?.Invoke(told) != false
                ? told : null;
        }

        return answer;
    }

    public static async Task<PeerAnswer> AskAsync(this MemberContext local, ClusterMember peer, CancellationToken cancellation)
    {
        long start = local.Options.Time.GetTimestamp();
        RemoteCluster? answer = await local.Transport.AskAsync(peer.PeerUrls, cancellation,
            accepts: told => !(told.IsOf(local.ClusterId, local.Lineage) && told.IsFromPeerOf(peer.Id))).ConfigureAwait(false);
        return new PeerAnswer(peer, answer, answer?.IsOf(local.ClusterId, local.Lineage) == true)
        {
            RoundTrip = local.Options.Time.GetElapsedTime(start),
        };
    }

    /// <summary>
    /// Asks the connected voters for their free disk space. Returns the number of bytes that still fit on each disk of the quorum
    /// with the most space among the voters that have answered, this member included if it votes, or on each of these disks if
    /// they are fewer than a quorum. A peer that is not low on space counts as having <see cref="long.MaxValue"/>.
    /// </summary>
    /// <param name="enough">Once a quorum has this many bytes free on each disk, the other voters are not waited for.</param>
    public static async Task<long> SpareOfQuorumAsync(this MemberContext local, long enough = long.MaxValue)
    {
        ClusterMember[] voters = local.Cluster.Voters;
        List<Task<PeerAnswer>> asked = [.. voters.Where(each => each.Id != local.Id && local.IsConnected(each.Id))
            .Select(peer => local.AskAsync(peer, local.Ending))];
        List<long> spare = local.IsLearner ? [] : [local.Disk.Spare];
        while (asked.Count > 0 && spare.Count(bytes => bytes >= enough) < Majority.Of(voters.Length))
        {
            if (await asked.TakeFirstAsync().ConfigureAwait(false) is { Cluster: { } told })
            {
                spare.Add(told.SpareBytes ?? long.MaxValue);
            }
        }

        return spare.OrderDescending().Take(Majority.Of(voters.Length)).LastOrDefault();
    }

    /// <summary>Returns the remedy for the last failed request to a peer; null if its cause is unknown.</summary>
    public static string? AdviseOn(this IPeerTransport transport, ulong peer, IReadOnlyList<string> urls) =>
        DialAdvice.For(transport.FaultOf(urls), peer, urls);

    /// <summary>Waits until one of the tasks has completed, removes it from the list, and returns its result.</summary>
    public static async Task<T> TakeFirstAsync<T>(this List<Task<T>> asked)
    {
        Task<T> first = await Task.WhenAny(asked).ConfigureAwait(false);
        asked.Remove(first);
        return await first.ConfigureAwait(false);
    }

    /// <summary>Asks these members at once, except for the local one.</summary>
    public static Task<PeerAnswer[]> AskOthersAsync(this MemberContext local, IEnumerable<ClusterMember> members,
        CancellationToken cancellation) =>
        Task.WhenAll(members.Where(each => each.Id != local.Id).Select(peer => local.AskAsync(peer, cancellation)));
}
