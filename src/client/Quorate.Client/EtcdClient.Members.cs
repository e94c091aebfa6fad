using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>The members of the cluster.</summary>
public sealed partial class EtcdClient
{
    private static readonly TimeSpan s_catchUpPause = TimeSpan.FromMilliseconds(250);

    /// <summary>Lists the members in the order of their ids. The answer is linearizable.</summary>
    public async Task<IReadOnlyList<MemberInfo>> ListMembersAsync(CancellationToken cancellation = default)
    {
        MemberListResponse response = await CallAsync(
            (calls, options) => new Cluster.ClusterClient(calls)
                .MemberListAsync(new MemberListRequest { Linearizable = true }, options), isRead: true, cancellation)
            .ConfigureAwait(false);
        return [.. response.Members.Select(Info)];
    }

    /// <summary>Adds a voting member to the cluster. Start its process afterwards.</summary>
    /// <exception cref="EtcdException">
    /// The kind is <see cref="EtcdErrorKind.UnhealthyCluster"/> if a member is down or has been connected for under 5 seconds.
    /// </exception>
    public Task<MemberAddition> AddMemberAsync(params IEnumerable<string> peerUrls) => AddMemberAsync(peerUrls, isLearner: false);

    /// <summary>Adds a learner: a member that copies the data but has no vote until it is promoted.</summary>
    public Task<MemberAddition> AddLearnerAsync(params IEnumerable<string> peerUrls) => AddMemberAsync(peerUrls, isLearner: true);

    /// <summary>Adds a member or a learner to the cluster. Start its process afterwards.</summary>
    public async Task<MemberAddition> AddMemberAsync(IEnumerable<string> peerUrls, bool isLearner,
        CancellationToken cancellation = default)
    {
        var request = new MemberAddRequest { IsLearner = isLearner };
        request.PeerURLs.AddRange(peerUrls);
        MemberAddResponse response = await CallAsync((calls, options) =>
            new Cluster.ClusterClient(calls).MemberAddAsync(request, options), isRead: false, cancellation)
            .ConfigureAwait(false);
        return new MemberAddition(Info(response.Member), [.. response.Members.Select(Info)]);
    }

    /// <summary>Removes a member from the cluster. Its process then exits.</summary>
    public Task RemoveMemberAsync(ulong id, CancellationToken cancellation = default) =>
        CallAsync((calls, options) => new Cluster.ClusterClient(calls)
            .MemberRemoveAsync(new MemberRemoveRequest { ID = id }, options), isRead: false, cancellation);

    /// <summary>Changes the peer URLs at which the other members reach a member.</summary>
    public Task UpdateMemberAsync(ulong id, IEnumerable<string> peerUrls, CancellationToken cancellation = default)
    {
        var request = new MemberUpdateRequest { ID = id };
        request.PeerURLs.AddRange(peerUrls);
        return CallAsync((calls, options) => new Cluster.ClusterClient(calls).MemberUpdateAsync(request, options), isRead: false,
            cancellation);
    }

    /// <summary>Promotes a learner to a voting member.</summary>
    /// <param name="waitsForCatchUp">Wait until the learner has copied the data. If false, the call fails in that case.</param>
    public async Task PromoteMemberAsync(ulong id, bool waitsForCatchUp = false, CancellationToken cancellation = default)
    {
        while (true)
        {
            try
            {
                await CallAsync((calls, options) => new Cluster.ClusterClient(calls)
                    .MemberPromoteAsync(new MemberPromoteRequest { ID = id }, options), isRead: false, cancellation)
                    .ConfigureAwait(false);
                return;
            }
            catch (EtcdException error) when (waitsForCatchUp && error.Kind == EtcdErrorKind.LearnerNotReady)
            {
                await Task.Delay(s_catchUpPause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    private static MemberInfo Info(Member member) =>
        new(member.ID, member.Name, [.. member.PeerURLs], [.. member.ClientURLs], member.IsLearner);
}
