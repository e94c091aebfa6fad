using Quorate.Protocol.Verdicts;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Health;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Upkeep.Corruption;

/// <summary>
/// Compares this member's keys with those of the members that run Go etcd, at intervals, as long as there are any. An ordinary
/// round asks one of them. If that member seems to differ, rounds with all peers follow at shorter intervals. A difference is
/// acted on only when three rounds have shown it.
/// </summary>
internal sealed class DivergenceCheck(MemberContext local, ReplicatedState stores, ReadBarrier reads)
{
    private const int Confirmations = 3;
    private const int MaxQuickRounds = 2 * Confirmations;
    private const int QuickRoundsPerInterval = 5;
    private const double MinIntervalSeconds = 0.02;
    private const double MaxIntervalSeconds = 24 * 60 * 60;

    /// <summary>
    /// Limits the time that peers spend on hashing. For every 40 ms that the last hash took, one interval passes before the next.
    /// With the default interval, that is 0.4 % of the time. A hash pauses a Go member's writes for about 0.15 s per 100 MB,
    /// which gives one hash every 40 s at 100 MB, and one every 13 minutes at 2 GB.
    /// </summary>
    private static readonly TimeSpan s_hashTimePerInterval = TimeSpan.FromMilliseconds(40);

    private readonly TimeProvider _time = local.Options.Time;
    private readonly TimeSpan _interval = TimeSpan.FromSeconds(Math.Clamp(local.Options.DivergenceInterval.TotalSeconds,
        MinIntervalSeconds, MaxIntervalSeconds));
    private readonly KeyComparison _comparison = new(local, stores, reads);
    private readonly DivergenceHandler _response = new(local);
    private readonly Dictionary<ulong, Suspicion> _suspicions = [];
    private long _lastHash = local.Options.Time.GetTimestamp();
    private int _hashTurn;
    private int _revisionTurn;
    private int _quickRoundsLeft = MaxQuickRounds;
    private bool _isQuick;

    /// <summary>Completes when the check no longer reads the store, after the member has begun to end.</summary>
    public Task Ended { get; private set; } = Task.CompletedTask;

    /// <summary>
    /// Keeps the member from serving clients if a divergence was recorded before this start, unless its flags override that. It
    /// must be called before the member serves any.
    /// </summary>
    public void Recall() => _response.Recall();

    public void Start()
    {
        if (local.Options.DivergenceMode != DivergenceMode.Off)
        {
            Ended = local.Supervisor.RunAsync("divergence-check", RunAsync, local.Ending);
        }
    }

    private async Task RunAsync()
    {
        while (!local.Ending.IsCancellationRequested && local.Divergence.Reason is null)
        {
            try
            {
                await _time.PauseAsync(_isQuick ? _interval / QuickRoundsPerInterval : _interval, local.Ending)
                    .ConfigureAwait(false);
                if (local.IsReady && local.LeaderId != 0 && !local.Lifetime.IsLeaving)
                {
                    await CheckAsync().ConfigureAwait(false);
                }
            }
            catch (Exception error) when (error is EtcdException or OperationCanceledException or IOException
                or HttpRequestException)
            {
                // The cluster has no leader, a peer has gone away, or this member is ending.
            }
        }
    }

    private async Task CheckAsync()
    {
        // Ask only connected peers. Raft's streams check the member ids of both ends, so a connection shows that the server at a
        // peer's URL really is that peer.
        PeerAnswer[] answers = await local.AskOthersAsync(local.Cluster.Sorted.Where(each => local.IsConnected(each.Id)),
            local.Ending).ConfigureAwait(false);
        PeerAnswer[] peers = [.. answers.Where(peer => peer.IsSound).OrderByDescending(peer => peer.RunsGo)];
        PeerAnswer[] go = [.. peers.Where(peer => peer.RunsGo)];
        foreach (ulong gone in _suspicions.Keys.Where(id => !local.Cluster.Members.ContainsKey(id)).ToArray())
        {
            Forget(gone);
        }

        bool isQuick = _isQuick;
        _isQuick = false;
        if (go.Length == 0 && _suspicions.Count == 0)
        {
            return;
        }

        double intervals = Math.Max(_comparison.HashTime / s_hashTimePerInterval,
            (double)stores.Backend.SizeInUse / local.Options.DivergenceHashBytes);
        bool isHashDue = !isQuick && _time.GetElapsedTime(_lastHash) / _interval >= intervals;
        if (isHashDue)
        {
            _lastHash = _time.GetTimestamp();
        }

        if (!isQuick && _suspicions.Count == 0)
        {
            // Do not ask the leader for a hash if another Go member can be asked. A Go member applies no writes while it hashes,
            // and on the leader that also delays the lease requests of all members.
            ulong spared = isHashDue && go.Length > 1 ? local.LeaderId : 0;
            go = [.. go.Where(peer => peer.Member.Id != spared)];
            ref int turn = ref isHashDue ? ref _hashTurn : ref _revisionTurn;
            turn = (turn + 1) % go.Length;
            peers = [go[turn]];
        }

        List<KeyComparisonResult> findings =
            await _comparison.CompareAsync(peers, hashes: isQuick || isHashDue).ConfigureAwait(false);

        // A comparison of the hashes that were stored at a compaction costs nothing, and postpones the next computed hash. So if
        // compactions are frequent enough, the peers never have to scan their databases.
        bool hasStored = findings.Exists(each => each.StoredHashAgrees is not null);
        if (hasStored && _suspicions.Count == 0)
        {
            _lastHash = _time.GetTimestamp();
        }

        if (!isQuick && (isHashDue || hasStored))
        {
            _quickRoundsLeft = MaxQuickRounds;
        }

        findings.ForEach(Count);
        bool isOpen = findings.Exists(each => (each.Differs || each.StoredHashAgrees == false) && !IsConfirmed(each));
        _isQuick = isOpen && _quickRoundsLeft > 0;
        if (_isQuick)
        {
            _quickRoundsLeft--;
        }
        else
        {
            await ConcludeAsync(findings).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Updates the suspicion against a peer: a difference strengthens it, and equal hashes clear it. If only the revisions have
    /// differed, equal revisions at a moment without writes clear it too. Any other result changes nothing.
    /// </summary>
    private void Count(KeyComparisonResult finding)
    {
        ulong id = finding.Peer.Member.Id;
        Suspicion? known = _suspicions.GetValueOrDefault(id);
        if (finding.Differs)
        {
            _suspicions[id] = new Suspicion(Math.Min((known?.Rounds ?? 0) + 1, Confirmations),
                finding.HashAgrees == false || known is { IsOfHashes: true });
        }
        else if (known is not null && (finding.Agrees || (!known.IsOfHashes && finding.IsQuiet)))
        {
            Forget(id);
        }
    }

    private void Forget(ulong peer)
    {
        _suspicions.Remove(peer);
        _response.Withdraw(peer);
    }

    private bool IsConfirmed(KeyComparisonResult finding) =>
        _suspicions.GetValueOrDefault(finding.Peer.Member.Id)?.Rounds == Confirmations;

    private async Task ConcludeAsync(List<KeyComparisonResult> findings)
    {
        KeyComparisonResult[] differing = [.. findings.Where(each => each.Differs && IsConfirmed(each))];
        ClusterMember[] MembersLike(KeyComparisonResult finding) =>
            [.. differing.Where(finding.DiffersLike).Select(each => each.Peer.Member)];
        KeyComparisonResult? ofMajority =
            differing.FirstOrDefault(each => IsMajority(MembersLike(each).Select(member => member.Id)));
        if (ofMajority is not null && local.Options.DivergenceMode == DivergenceMode.Stop)
        {
            string beginning = await _comparison.FindBeginningAsync(ofMajority).ConfigureAwait(false);
            await _response.StopServingAsync(MembersLike(ofMajority), beginning).ConfigureAwait(false);
            return;
        }

        bool isInMajority = IsMajority([local.Id, .. findings.Where(each => each.Agrees).Select(each => each.Peer.Member.Id)]);
        foreach (KeyComparisonResult finding in differing.Where(each => !_response.HasWarnedOf(each.Peer.Member.Id)))
        {
            ClusterMember? outsider = isInMajority ? finding.Peer.Member : null;
            if (ofMajority is not null)
            {
                outsider = local.Cluster.Members.GetValueOrDefault(local.Id);
            }

            _response.Warn(finding.Peer.Member, await _comparison.FindBeginningAsync(finding).ConfigureAwait(false), outsider);
        }
    }

    /// <summary>
    /// Whether these members are a majority of all voters, including those that are down. A member stops serving only if such a
    /// majority agrees against it, so the members that stop can never be a majority themselves.
    /// </summary>
    private bool IsMajority(IEnumerable<ulong> ids) => local.Cluster.Voters.HasMajority(voter => ids.Contains(voter.Id));

    /// <param name="Rounds">
    /// The number of rounds in which a peer has differed since it last agreed. It stops growing at <c>Confirmations</c>.
    /// </param>
    /// <param name="IsOfHashes">
    /// Whether the peer's hash has differed, and not only its revision. Equal revisions in a later round then do not clear the
    /// suspicion.
    /// </param>
    private sealed record Suspicion(int Rounds, bool IsOfHashes);
}
