using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Replication;

namespace Quorate.Replication.Joining;

/// <summary>
/// The learner that this member has added for itself. It blocks all other joins, so the member withdraws it if the cluster's
/// calls do not arrive. The file <c>member/joining</c> tells a restarted member that the learner is its own: it has the peer
/// URLs, and the id that was given up. That id is never used, because the request to remove it may still be in flight.
/// </summary>
internal sealed class LearnerClaim(MemberOptions options)
{
    private static readonly TimeSpan s_patience = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan s_longestPause = TimeSpan.FromMinutes(5);

    private readonly MarkerFile _file = options.Record.Claim;
    private readonly TimeProvider _time = options.Time;
    private (ulong Id, long Since) _unreached;
    private (TimeSpan Length, long Since) _pause;

    /// <summary>Whether the member leaves the place to others for now.</summary>
    public bool IsPausing => _pause.Length > TimeSpan.Zero && _time.GetElapsedTime(_pause.Since) < _pause.Length;

    /// <summary>Must be called before the learner is added.</summary>
    public void Record() => _file.Update([TextOf(options.PeerUrls), .. _file.Read().Skip(1)]);

    /// <summary>Returns the learner that this member has added and not started, also under its earlier peer URLs.</summary>
    public ClusterMember? FindIn(MemberListing listing) => _file.Read() is [string urls, ..]
        ? listing.Members.FirstOrDefault(each => each is { IsLearner: true, IsStarted: false } && TextOf(each.PeerUrls) == urls)
        : null;

    /// <summary>Returns whether the learner is to be removed. Once true, it stays true.</summary>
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
            _pause = (new(Math.Clamp(2 * _pause.Length.Ticks, s_patience.Ticks, s_longestPause.Ticks)), _time.GetTimestamp());
        }

        return true;
    }

    private static string TextOf(IEnumerable<string> urls) => string.Join(',', urls.Order(StringComparer.Ordinal));
}
