using Quorate.Protocol;
using Quorate.Replication.Membership;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Tracks the learner that this member has added to the cluster for itself. A cluster allows only few learners, by default one,
/// so a learner that never starts blocks other members from joining. The member therefore removes it again if the cluster's calls
/// do not arrive.
/// </summary>
/// <remarks>
/// The file <c>member/joining</c> lets a restarted member recognize the learner as its own. It holds the peer URLs and, once the
/// member has given up, the learner's id. The member never starts with that id afterwards, because its request to remove the
/// learner may still be in flight.
/// </remarks>
internal sealed class OwnLearnerTracker(MemberOptions options)
{
    /// <summary>A learner that the cluster cannot reach for this long is withdrawn, so that other members can join.</summary>
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(15);

    /// <summary>The pause before the next attempt to join doubles with each withdrawal, up to this length.</summary>
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMinutes(5);

    private readonly MarkerFile _file = options.Record.Claim;
    private readonly TimeProvider _time = options.Time;
    private (ulong Id, long Since) _unreached;
    private (TimeSpan Length, long Since) _pause;

    /// <summary>
    /// Whether the member has recently withdrawn its learner, and waits before it adds another, so that other members can join in
    /// the meantime.
    /// </summary>
    public bool IsPausing => _pause.Length > TimeSpan.Zero && _time.GetElapsedTime(_pause.Since) < _pause.Length;

    /// <summary>Whether the member has given up a learner, and has chosen no other peer URLs since.</summary>
    public bool HasWithdrawn => _file.Read() is [string urls, _, ..] && urls == TextOf(options.PeerUrls);

    /// <summary>
    /// Stores this member's peer URLs in the file. It must be called before the learner is added, so that a crash cannot leave a
    /// learner that the member does not recognize as its own.
    /// </summary>
    public void Record() => _file.Update([TextOf(options.PeerUrls), .. _file.Read().Skip(1)]);

    /// <summary>
    /// Returns the learner that this member has added and not yet started; null if there is none. It is found by the peer URLs
    /// that are stored in the file <c>member/joining</c>, so this works even if the member was restarted with other URLs.
    /// </summary>
    public ClusterMember? FindIn(MemberListing listing) => _file.Read() is [string urls, ..]
        ? listing.Members.FirstOrDefault(each => each is { IsLearner: true, IsStarted: false } && TextOf(each.PeerUrls) == urls)
        : null;

    /// <summary>
    /// Returns whether the learner must be removed, because the cluster's calls have not reached this member for too long. The
    /// decision is stored, so it stays true for this learner even after a restart.
    /// </summary>
    public bool GivesUp(ClusterMember learner, bool isReached)
    {
        if (_file.Read() is [_, string id, ..] && id == learner.HexId)
        {
            return true;
        }

        if (isReached || _unreached.Id != learner.Id)
        {
            _unreached = (learner.Id, _time.GetTimestamp());
        }

        if (_time.GetElapsedTime(_unreached.Since) < s_patience)
        {
            return false;
        }

        _file.Write(TextOf(learner.PeerUrls), learner.HexId);
        if (TextOf(learner.PeerUrls) == TextOf(options.PeerUrls))
        {
            _pause = (DoublingPause.After(_pause.Length, s_longestPause, first: s_patience), _time.GetTimestamp());
        }

        return true;
    }

    private static string TextOf(IEnumerable<string> urls) => string.Join(',', urls.Order(StringComparer.Ordinal));
}
