using Quorate.Client.Members;
using Quorate.Protocol;

namespace Quorate.Client;

/// <summary>The members of the cluster.</summary>
public partial class EtcdClient
{
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(250);

    /// <summary>Lists the members in the order of their ids. The answer is linearizable.</summary>
    public virtual async Task<IReadOnlyList<MemberInfo>> ListMembersAsync(CancellationToken cancellation = default)
    {
        MemberListResponse response = await CallAsync(
            (calls, options) => new Cluster.ClusterClient(calls)
                .MemberListAsync(new MemberListRequest { Linearizable = true }, options), isRead: true, cancellation)
            .ConfigureAwait(false);
        return [.. response.Members.Select(MemberInfo.Of)];
    }

    /// <summary>
    /// Adds a voting member to the cluster. Start its process afterwards: it counts for the quorum at once, so a cluster of one
    /// takes no writes until then.
    /// </summary>
    /// <exception cref="EtcdException">
    /// The kind is <see cref="EtcdErrorKind.UnhealthyCluster"/> if a member is down or has been connected for under 5 seconds.
    /// </exception>
    public virtual Task<MemberAddition> AddMemberAsync(params IEnumerable<string> peerUrls) =>
        AddMemberAsync(peerUrls, isLearner: false);

    /// <summary>Adds a learner: a member that copies the data but has no vote until it is promoted.</summary>
    public virtual Task<MemberAddition> AddLearnerAsync(params IEnumerable<string> peerUrls) =>
        AddMemberAsync(peerUrls, isLearner: true);

    /// <inheritdoc cref="AddMemberAsync(IEnumerable{string})"/>
    public virtual Task<MemberAddition> AddMemberAsync(params string[] peerUrls) => AddMemberAsync(peerUrls.AsEnumerable());

    /// <inheritdoc cref="AddLearnerAsync(IEnumerable{string})"/>
    public virtual Task<MemberAddition> AddLearnerAsync(params string[] peerUrls) => AddLearnerAsync(peerUrls.AsEnumerable());

    /// <summary>Adds a member or a learner to the cluster. Start its process afterwards.</summary>
    public virtual async Task<MemberAddition> AddMemberAsync(IEnumerable<string> peerUrls, bool isLearner,
        CancellationToken cancellation = default)
    {
        var request = new MemberAddRequest { IsLearner = isLearner };
        request.PeerURLs.AddRange(peerUrls);
        MemberAddResponse response = await CallAsync((calls, options) =>
            new Cluster.ClusterClient(calls).MemberAddAsync(request, options), isRead: false, cancellation)
            .ConfigureAwait(false);
        return new MemberAddition(MemberInfo.Of(response.Member), [.. response.Members.Select(MemberInfo.Of)]);
    }

    /// <summary>
    /// Adds a member or a learner, and waits while the cluster is not ready for that. A cluster refuses new members for 5 seconds
    /// after one of its members has connected, which includes the first seconds after its start.
    /// </summary>
    /// <param name="wait">How long to repeat a refused request; <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    public virtual Task<MemberAddition> AddMemberAsync(IEnumerable<string> peerUrls, bool isLearner, TimeSpan wait,
        CancellationToken cancellation = default)
    {
        string[] urls = [.. peerUrls];
        return ChangeWhenReadyAsync(() => AddMemberAsync(urls, isLearner, cancellation), wait, retrying: null, cancellation);
    }

    /// <summary>Removes a member from the cluster. Its process then exits.</summary>
    public virtual Task RemoveMemberAsync(ulong id, CancellationToken cancellation = default) =>
        CallAsync((calls, options) => new Cluster.ClusterClient(calls)
            .MemberRemoveAsync(new MemberRemoveRequest { ID = id }, options), isRead: false, cancellation);

    /// <inheritdoc cref="RemoveMemberAsync(ulong, CancellationToken)"/>
    /// <param name="member">The name of the member, or its id in hexadecimal.</param>
    /// <exception cref="EtcdException">No member has that name or id (<see cref="EtcdErrorKind.MemberNotFound"/>).</exception>
    /// <exception cref="ArgumentException">Several members have that name.</exception>
    public virtual Task RemoveMemberAsync(string member, CancellationToken cancellation = default) =>
        RemoveMemberAsync(member, TimeSpan.Zero, cancellation);

    /// <summary>
    /// Removes a member, and waits while the cluster refuses that because too few of the other voters have started, or have been
    /// connected for 5 seconds.
    /// </summary>
    /// <param name="wait">How long to repeat a refused request; <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    public virtual Task RemoveMemberAsync(ulong id, TimeSpan wait, CancellationToken cancellation = default) =>
        RemoveWhenReadyAsync(() => Task.FromResult(id), wait, cancellation);

    /// <inheritdoc cref="RemoveMemberAsync(ulong, TimeSpan, CancellationToken)"/>
    /// <inheritdoc cref="RemoveMemberAsync(string, CancellationToken)" path="/param|/exception"/>
    public virtual Task RemoveMemberAsync(string member, TimeSpan wait, CancellationToken cancellation = default)
    {
        var reference = new MemberReference(member);
        return RemoveWhenReadyAsync(() => reference.FindAsync(this, cancellation), wait, cancellation);
    }

    /// <summary>Changes the peer URLs at which the other members reach a member.</summary>
    public virtual Task UpdateMemberAsync(ulong id, IEnumerable<string> peerUrls, CancellationToken cancellation = default)
    {
        var request = new MemberUpdateRequest { ID = id };
        request.PeerURLs.AddRange(peerUrls);
        return CallAsync((calls, options) => new Cluster.ClusterClient(calls).MemberUpdateAsync(request, options), isRead: false,
            cancellation);
    }

    /// <inheritdoc cref="UpdateMemberAsync(ulong, IEnumerable{string}, CancellationToken)"/>
    /// <inheritdoc cref="RemoveMemberAsync(string, CancellationToken)" path="/param|/exception"/>
    public virtual async Task UpdateMemberAsync(string member, IEnumerable<string> peerUrls,
        CancellationToken cancellation = default)
    {
        ulong id = await new MemberReference(member).FindAsync(this, cancellation).ConfigureAwait(false);
        await UpdateMemberAsync(id, peerUrls, cancellation).ConfigureAwait(false);
    }

    /// <summary>Promotes a learner to a voting member.</summary>
    /// <param name="waitsForCatchUp">
    /// Whether to wait until the learner has caught up with the leader. If false, the call fails while the learner is behind.
    /// </param>
    public virtual Task PromoteMemberAsync(ulong id, bool waitsForCatchUp = false, CancellationToken cancellation = default) =>
        RepeatForLearnerAsync(() => LearnerPromotion.RequestAsync(this, id, cancellation), waitsForCatchUp, cancellation);

    /// <summary>Promotes a learner to a voting member. A voter may have the same name.</summary>
    /// <param name="waitsForCatchUp">
    /// Whether to wait until the learner has started, which gives it its name, and has caught up with the leader.
    /// </param>
    /// <inheritdoc cref="RemoveMemberAsync(string, CancellationToken)" path="/param|/exception"/>
    public virtual async Task PromoteMemberAsync(string member, bool waitsForCatchUp = false,
        CancellationToken cancellation = default)
    {
        var reference = new MemberReference(member);
        ulong id = await RepeatForLearnerAsync(() => reference.FindLearnerAsync(this, waitsForCatchUp, cancellation),
            waitsForCatchUp, cancellation).ConfigureAwait(false);
        await PromoteMemberAsync(id, waitsForCatchUp, cancellation).ConfigureAwait(false);
    }

    /// <summary>Waits until the process of a member has started, and returns the member. It waits through outages too.</summary>
    /// <exception cref="EtcdException">No member has the id (<see cref="EtcdErrorKind.MemberNotFound"/>).</exception>
    public virtual async Task<MemberInfo> WaitForMemberAsync(ulong id, CancellationToken cancellation = default)
    {
        while (true)
        {
            try
            {
                // The founding members of a cluster have names even before they start, so a name proves nothing. A member
                // publishes its client URLs only when it has started.
                MemberInfo member = (await ListMembersAsync(cancellation).ConfigureAwait(false))
                    .FirstOrDefault(each => each.Id == id) ?? throw EtcdErrors.MemberNotFound;
                if (member.ClientUrls.Count > 0)
                {
                    return member;
                }
            }
            catch (EtcdException error) when (error.IsTransient)
            {
                // The quorum may depend on the new voter. The cluster is then unavailable until that member has started, so keep
                // waiting.
            }

            await Task.Delay(s_pause, Options.TimeProvider, cancellation).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Asks every member for its state, and says how many more voters the cluster can lose and what needs attention. It needs no
    /// quorum. It also reports each endpoint of this client that leads to another cluster, or to none.
    /// </summary>
    /// <exception cref="EtcdException">No member answers, or the user may not ask.</exception>
    public virtual async Task<ClusterVerdict> GetVerdictAsync(CancellationToken cancellation = default) =>
        (await EndpointClusterCheck.LookAsync(Connection, cancellation).ConfigureAwait(false)).Verdict;

    /// <summary>
    /// Replaces a voter, and returns the new one. A dead voter is removed first. One that runs is removed after the new member
    /// has caught up as a learner and was promoted. The method waits while a step is not safe, and until the new member's process
    /// was started. It derives each step from the cluster's current state, so it can be cancelled and called again.
    /// </summary>
    /// <param name="progress">Is told each step and each reason to wait, and how to start the new member.</param>
    /// <exception cref="ArgumentException">The replacement does not fit the cluster's members. The message says why.</exception>
    /// <exception cref="EtcdException">
    /// No member answers at first, or a change is refused for good. After a loss of the quorum, the kind is
    /// <see cref="EtcdErrorKind.NoLeader"/> and <see cref="EtcdException.Advice"/> says how to recover the cluster.
    /// </exception>
    public virtual async Task<MemberInfo> ReplaceMemberAsync(MemberReplacement replacement,
        IProgress<MemberChangeProgress>? progress = null, CancellationToken cancellation = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(replacement.Member);
        var goal = new MemberChangeGoal(replacement.Member, replacement.NewName, replacement.NewPeerUrls);
        return await MemberChanger.RunAsync(Connection, goal, progress, cancellation).ConfigureAwait(false);
    }

    /// <summary>
    /// Adds a learner, waits until its process was started and has caught up, promotes it, and returns it. It can be cancelled
    /// and called again.
    /// </summary>
    /// <param name="name">The value of the flag <c>--name</c> for the new member.</param>
    /// <inheritdoc cref="ReplaceMemberAsync"/>
    public virtual async Task<MemberInfo> AddAndPromoteMemberAsync(string name, IEnumerable<string> peerUrls,
        IProgress<MemberChangeProgress>? progress = null, CancellationToken cancellation = default)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        string[] urls = [.. peerUrls];
        return urls.Length == 0 ? throw new ArgumentException("the new member needs a peer URL", nameof(peerUrls))
            : await MemberChanger.RunAsync(Connection, new MemberChangeGoal(null, name, urls), progress, cancellation)
                .ConfigureAwait(false);
    }

    /// <summary>
    /// Requests a change of the membership, and repeats it for some time while the cluster refuses it because members have not
    /// started, connected or caught up. A request whose outcome is unknown is not repeated.
    /// </summary>
    /// <param name="retrying">Receives each error that leads to another attempt.</param>
    internal async Task<T> ChangeWhenReadyAsync<T>(Func<Task<T>> change, TimeSpan wait, Action<EtcdException>? retrying,
        CancellationToken cancellation)
    {
        long start = Options.TimeProvider.GetTimestamp();
        bool isEndless = wait == Timeout.InfiniteTimeSpan;
        while (true)
        {
            bool isRequested = false;
            try
            {
                if (isEndless || wait > TimeSpan.Zero)
                {
                    // First wait for a leader with a read, which is safe to repeat. A change that was sent without a leader could
                    // time out and still take effect later, and so could not be repeated.
                    await ListMembersAsync(cancellation).ConfigureAwait(false);
                }

                isRequested = true;
                return await change().ConfigureAwait(false);
            }
            catch (EtcdException error) when ((isEndless || Options.TimeProvider.GetElapsedTime(start) < wait)
                && (isRequested ? MemberChanger.IsNotReady(error) : error.IsTransient))
            {
                retrying?.Invoke(error);
                await Task.Delay(s_pause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }

    private Task<ulong> RemoveWhenReadyAsync(Func<Task<ulong>> find, TimeSpan wait, CancellationToken cancellation) =>
        ChangeWhenReadyAsync(async () =>
        {
            ulong id = await find().ConfigureAwait(false);
            await RemoveMemberAsync(id, cancellation).ConfigureAwait(false);
            return id;
        }, wait, retrying: null, cancellation);

    /// <summary>Makes a request and, if the caller waits, repeats it while it fails because a learner is not ready.</summary>
    private async Task<T> RepeatForLearnerAsync<T>(Func<Task<T>> request, bool waits, CancellationToken cancellation)
    {
        while (true)
        {
            try
            {
                return await request().ConfigureAwait(false);
            }
            catch (EtcdException error) when (waits && error.Kind == EtcdErrorKind.LearnerNotReady)
            {
                await Task.Delay(s_pause, Options.TimeProvider, cancellation).ConfigureAwait(false);
            }
        }
    }
}
