using Quorate.Protocol.Verdicts;
using Quorate.Raft.Messages;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Replication.Upkeep.Polling;

/// <summary>
/// Stops a member that has lost its data and was started under its old id. Such a member has forgotten its votes and the writes
/// that it has acknowledged, but it looks like a new one to itself, and its peers may have been silent at its start. So a member
/// that could be in this state holds back the messages of a peer until that peer has said that it has never seen it run.
/// Thread-safe.
/// </summary>
/// <remarks>
/// Such a member must not vote or acknowledge anything. It could vote a second time in a term, or help to elect a leader that
/// lacks a write for which it was part of the majority. The evidence against it is the entry with which each member publishes its
/// name. A newcomer proposes nothing, so if a peer has such an entry for this id, an earlier process made it, and this member
/// stops. The check cannot detect an earlier process that never published itself, nor help if the peers that it reaches lack that
/// entry.
/// </remarks>
internal sealed class LostDataCheck(MemberContext local, BootstrapResult start, Applier applier)
{
    private const int MaxHeld = 64;

    private static readonly TimeSpan s_logInterval = TimeSpan.FromSeconds(10);

    private readonly bool _startedWithoutLeader = start.Entries.LastTerm <= 1;
    private readonly bool _foundedAlone = start.Cluster.View.ClusterId == MemberIds.OfCluster([start.Id]);
    private readonly bool _isRestored = start.SnapshotIndex > 0;
    private readonly TimeProvider _time = local.Options.Time;
    private readonly Lock _gate = new();

    /// <summary>
    /// The peers that are being asked whether they have seen this member run, by id, each with its messages that are held back
    /// until it answers.
    /// </summary>
    private readonly Dictionary<ulong, List<Message>> _held = [];

    /// <summary>
    /// The timestamp at which each peer last said, or showed by a message, that it has never seen this member run. The answer
    /// counts only for an election timeout, because the peer may be catching up and learn of an earlier run later.
    /// </summary>
    private readonly Dictionary<ulong, long> _cleared = [];

    private long _lastLogged = local.Options.Time.GetTimestamp();

    /// <summary>
    /// Whether this member had no entry of an elected leader in its log at its start, and has applied none since. The initial
    /// entries of a cluster have term 1, and those of elected leaders have higher terms. A newcomer does not publish its name. So
    /// if a peer has seen this id published, an earlier process has used the id.
    /// </summary>
    public bool IsNewcomer => _startedWithoutLeader && local.State.AppliedTerm <= 1;

    /// <summary>
    /// Whether this member has founded its cluster alone, and has never had a peer. It needed no other member to start, so it can
    /// find out only later that it has lost its data, and that an older cluster with the same id still lists it. After a restart,
    /// this is decided only once the member is ready, because its membership may be outdated until then.
    /// </summary>
    private bool IsSoleFounder => _foundedAlone && local.Cluster is { Members.Count: 1, Removed.Count: 0 }
        && (local.IsReady || _startedWithoutLeader) && local.Lineage is { Origin: LineageOrigin.Founded };

    /// <summary>
    /// Holds back a message until its sender has confirmed that it has never seen this member run. Only a member that may have
    /// lost its data does so. Returns false if the message may be given to Raft at once. A held message is queued after the
    /// confirmation, and dropped if there is none.
    /// </summary>
    public bool TryHold(Message message)
    {
        if (!(IsNewcomer || IsSoleFounder))
        {
            return false;
        }

        if (IsNewcomer && IsFromNewcomer(message))
        {
            lock (_gate)
            {
                _cleared[message.From] = _time.GetTimestamp();
            }
        }

        return Ask(message.From, UrlsOf(message.From), message);
    }

    /// <summary>Handles a request with this member's cluster id from a server that is not one of its peers.</summary>
    public void CheckUnknownPeer(ulong id, IReadOnlyList<string> urls)
    {
        if (IsSoleFounder)
        {
            Ask(id, urls, message: null);
        }
    }

    /// <summary>
    /// Stops this member if it has bootstrapped an empty cluster while a peer with restored data was unreachable. It does so only
    /// as long as no key has been written (the revision is still 1), so stopping loses nothing.
    /// </summary>
    public void YieldToRestore(PeerAnswer[] answers)
    {
        if (local.Lineage is { Origin: LineageOrigin.Founded } && applier.ReplicatedState.Keyspace.Revision == 1
            && Array.Find(answers, each => each is { Member.HasPublished: false, Cluster.Lineage.Origin: LineageOrigin.Restored }
                && each.Cluster.ForbidsBootstrap(local.ClusterId, local.Options.PeerUrls)) is { } peer)
        {
            local.Lifetime.Fail("identity", StartErrors.EmptyBesideData(local.Options, peer.Member.PeerUrls[0], peer.Cluster!));
        }
    }

    /// <summary>
    /// Whether a message shows that its sender has no entry from an elected leader either. A candidate shows that by a last log
    /// term of at most 1, and a voter by granting this member its vote, which requires a log that is no newer. Such a peer cannot
    /// have seen this member run, so it need not be asked. This lets two members found a cluster even if only one of them can
    /// open a connection to the other.
    /// </summary>
    private static bool IsFromNewcomer(Message message) => message.Type switch
    {
        MessageType.PreVote or MessageType.Vote => message.LogTerm <= 1,
        MessageType.PreVoteResp or MessageType.VoteResp => !message.Reject,
        _ => false,
    };

    /// <summary>
    /// Returns the URLs at which to ask about the sender of a message. If neither the membership nor the transport knows the
    /// sender, the other members of --initial-cluster are asked in its place.
    /// </summary>
    private IReadOnlyList<string> UrlsOf(ulong peer) =>
        local.Cluster.Members.GetValueOrDefault(peer)?.PeerUrls ?? local.Transport.UrlsOf(peer)
        ?? [.. local.Options.InitialCluster.Where(each => each.Name != local.Options.Name).SelectMany(each => each.PeerUrls)];

    /// <summary>
    /// Holds the message, and asks the peer whether it has seen this member run, unless such a request is in flight. Returns
    /// false without doing either if the peer has recently said that it has not.
    /// </summary>
    private bool Ask(ulong peer, IReadOnlyList<string> urls, Message? message)
    {
        bool isFirst;
        lock (_gate)
        {
            if (_cleared.TryGetValue(peer, out long since) && _time.GetElapsedTime(since) < local.Options.ElectionTimeout)
            {
                return false;
            }

            isFirst = _held.TryAdd(peer, []);
            if (message is not null && _held[peer].Count < MaxHeld)
            {
                _held[peer].Add(message);
            }
        }

        if (isFirst)
        {
            local.Supervisor.Observe("admission", AskAsync(peer, urls));
        }

        return true;
    }

    private async Task AskAsync(ulong peer, IReadOnlyList<string> urls)
    {
        bool isCleared = false;
        List<Message>? held;
        try
        {
            RemoteCluster? answer = await local.Transport.AskAsync(urls, local.Ending).ConfigureAwait(false);
            if (answer?.ClusterId != local.ClusterId)
            {
                LogSilence(peer, urls);
            }
            else if (IsSoleFounder)
            {
                await JudgeFoundingAsync(answer, string.Join(',', urls)).ConfigureAwait(false);
            }
            else if (answer.IsOf(local.ClusterId, local.Lineage))
            {
                isCleared = !(answer.HasSeenStart(local.Id) && IsNewcomer);
                if (!isCleared)
                {
                    local.Lifetime.Fail("identity", _isRestored
                        ? StartErrors.RestoredBesideOldMember(local.Id, local.Options, string.Join(',', urls))
                        : StartErrors.IdInUse(local.Id, local.Options));
                }
            }
        }
        finally
        {
            lock (_gate)
            {
                _held.Remove(peer, out held);
                if (isCleared)
                {
                    _cleared[peer] = _time.GetTimestamp();
                }
            }
        }

        if (isCleared)
        {
            held!.ForEach(message => local.Inbox.Receive(message));
        }
    }

    private void LogSilence(ulong peer, IReadOnlyList<string> urls)
    {
        if (IsNewcomer && _time.GetElapsedTime(Volatile.Read(ref _lastLogged)) >= s_logInterval)
        {
            Volatile.Write(ref _lastLogged, _time.GetTimestamp());
            local.Log.Warn("this new member drops the messages of a peer until it can reach that peer", local.Log.Local,
                ("remote-peer-id", peer.ToString("x")), ("remote-peer-urls", urls),
                ("error", local.Transport.LastFailureOf(urls)),
                ("remedy", local.Transport.AdviseOn(peer, urls)
                    ?? "check the firewall; if the peer has moved, correct its URL with `etcdctl member update`"));
        }
    }

    /// <summary>
    /// Stops this member if it has founded a cluster alone although an older cluster still lists it as a member that has run. The
    /// new cluster may be intended, and the peer that called may be a forgotten member of the old one. So once a key has been
    /// written here, this member stops only if the older cluster has a quorum without it.
    /// </summary>
    private async Task JudgeFoundingAsync(RemoteCluster answer, string url)
    {
        if (answer.HasSeenStart(local.Id)
            && (applier.ReplicatedState.Keyspace.Revision == 1 || await IsAliveAsync(answer).ConfigureAwait(false))
            && IsSoleFounder)
        {
            string advice = StartErrors.DescribeSecondFounding(local.Id, local.Options, url);
            local.Lifetime.Fail("identity",
                new BootstrapException(StartErrors.SecondCluster) { Advice = advice, IsSecondCluster = true });
        }

        // The peer calls this member many times a second. During this pause it still counts as being asked, so its calls cause no
        // further requests to it.
        await _time.PauseAsync(local.Options.ElectionTimeout, local.Ending).ConfigureAwait(false);
    }

    private async Task<bool> IsAliveAsync(RemoteCluster older)
    {
        ClusterMember[] voters = [.. older.Members.Where(each => !each.IsLearner)];
        PeerAnswer[] answers = await local.AskOthersAsync(voters, local.Ending).ConfigureAwait(false);
        return answers.Count(each => each.Cluster?.IsOf(older.ClusterId, older.Lineage) == true) >= Majority.Of(voters.Length);
    }
}
