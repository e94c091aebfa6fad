using Quorate.Raft;
using Quorate.Server.Membership;

namespace Quorate.Server.Replication;

/// <summary>
/// Stops a member that has lost its data and was started under its old id. Such a member has forgotten its votes and the writes
/// that it has acknowledged, but it looks like a new one to itself, and its peers may have been silent at its start. So a member
/// that could be in this state holds back the messages of a peer until that peer has said that it has never seen it run.
/// Thread-safe.
/// </summary>
internal sealed class Admission(Member member, Bootstrapped start)
{
    private const int MaxHeld = 64;

    private static readonly TimeSpan s_timeout = TimeSpan.FromSeconds(2);

    private readonly bool _startedWithoutLeader = start.Entries.LastTerm <= 1;
    private readonly bool _foundedAlone = start.Cluster.View.ClusterId == MemberIds.OfCluster([start.Id]);
    private readonly Lock _gate = new();

    /// <summary>The peers that are being asked, with their messages.</summary>
    private readonly Dictionary<ulong, List<Message>> _held = [];

    /// <summary>When each peer last said that it has never seen this member run. It may learn better, so that expires.</summary>
    private readonly Dictionary<ulong, long> _cleared = [];

    /// <summary>
    /// Whether this member has never followed a leader or led. The first entries of a cluster have term 1, those of leaders
    /// higher terms. A newcomer does not publish itself, so a peer that has seen it do that has seen a former holder of its id.
    /// </summary>
    public bool IsNewcomer => _startedWithoutLeader && member.AppliedTerm <= 1;

    /// <summary>
    /// Whether this member has founded its cluster alone, and never had a peer. It needed nobody to start, so it can find out
    /// only later that an older cluster with the same id counts on it.
    /// </summary>
    private bool IsSoleFounder => _foundedAlone && member.Cluster is { Members.Count: 1, Removed.Count: 0 } && member.IsReady
        && start.History.Current is { Origin: HistoryOrigin.Founded };

    /// <summary>Returns false if a message may reach the core now. Otherwise it gets there later, or is dropped.</summary>
    public bool TryHold(Message message)
    {
        if (!(IsNewcomer || IsSoleFounder) || IsPlanted(Bug.EmptyMemberTrustsSilence))
        {
            return false;
        }

        return Ask(message.From, UrlsOf(message.From), message);
    }

    /// <summary>Handles a request with this member's cluster id from a server that is not one of its peers.</summary>
    public void CheckStranger(ulong id, IReadOnlyList<string> urls)
    {
        if (IsSoleFounder && !IsPlanted(Bug.EmptyMemberTrustsSilence))
        {
            Ask(id, urls, message: null);
        }
    }

    /// <summary>If the transport does not tell where a sender is, another member of --initial-cluster answers for it.</summary>
    private IReadOnlyList<string> UrlsOf(ulong peer) =>
        member.Cluster.Members.GetValueOrDefault(peer)?.PeerUrls ?? member.Transport.UrlsOf(peer)
        ?? [.. member.Options.InitialCluster.Where(each => each.Name != member.Options.Name).SelectMany(each => each.PeerUrls)];

    /// <summary>Asks a peer, unless that is under way. Returns false if it has answered a moment ago.</summary>
    private bool Ask(ulong peer, IReadOnlyList<string> urls, Message? message)
    {
        bool isFirst;
        lock (_gate)
        {
            if (_cleared.TryGetValue(peer, out long since)
                && member.Options.Time.GetElapsedTime(since) < member.Options.ElectionTimeout)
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
            _ = AskAsync(peer, urls);
        }

        return true;
    }

    private async Task AskAsync(ulong peer, IReadOnlyList<string> urls)
    {
        bool isCleared = false;
        List<Message>? held;
        try
        {
            isCleared = await member.Transport.GetClusterAsync(urls, s_timeout, member.Ending).ConfigureAwait(false) is { } answer
                && answer.ClusterId == member.ClusterId && Judge(answer, string.Join(',', urls));
        }
        catch (OperationCanceledException)
        {
            // The member is stopping.
        }
        finally
        {
            lock (_gate)
            {
                _held.Remove(peer, out held);
                if (isCleared)
                {
                    _cleared[peer] = member.Options.Time.GetTimestamp();
                }
            }
        }

        if (isCleared)
        {
            held!.ForEach(message => member.Loop.Receive(message));
        }
    }

    /// <summary>Returns true if the messages of the peer that answered may reach the core. Stops the member if need be.</summary>
    private bool Judge(RemoteCluster answer, string url)
    {
        bool hasSeenStart = answer.HasSeenStart(member.Id);
        if (hasSeenStart && IsSoleFounder)
        {
            // Without the record, a service manager would start it again and again, and it would serve for a moment each time.
            string conflict = Refusals.DescribeSecondFounding(member.Id, member.Options, url);
            member.Applier.Call(() =>
            {
                start.History.RecordConflict(conflict);
                throw Refusals.SecondFounding(conflict);
            });
            return false;
        }

        if (!answer.IsOf(member.ClusterId, start.History.Current))
        {
            return false;
        }

        if (hasSeenStart && IsNewcomer)
        {
            member.Fail("identity", Refusals.AlreadyStarted(member.Id, member.Options));
            return false;
        }

        return true;
    }
}
