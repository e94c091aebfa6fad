using Quorate.Mvcc;
using Quorate.Replication.Applying;
using Quorate.Replication.Context;
using Quorate.Replication.Peers;
using Quorate.Replication.Requests;

namespace Quorate.Replication.Upkeep.Corruption;

/// <summary>
/// Compares this member's revision and key history with those of peers. It uses only their peer URLs, which need no user and no
/// further certificate. It asks one peer after another, because a Go member applies no writes while it hashes (spec 04 §4.8).
/// </summary>
internal sealed class KeyComparison(MemberContext local, ReplicatedState stores, ReadBarrier reads)
{
    /// <summary>
    /// The constant that Go members return instead of their current hash after a compaction at revision 0 (spec 03 §4.5). It says
    /// nothing about their keys, and would look like a divergence. So a peer that returns it is asked again, this time for the
    /// hash at an explicit revision.
    /// </summary>
    private const uint HashOfNothing = 1084519789;

    /// <summary>
    /// How often a peer's revision is read in one round, at most, in order to catch a moment without writes. These reads make the
    /// peer compute no hash.
    /// </summary>
    private const int Samples = 5;

    private static readonly TimeSpan s_searchLimit = TimeSpan.FromSeconds(5);

    private readonly Keyspace _keyspace = stores.Keyspace;
    private readonly TimeProvider _time = local.Options.Time;

    /// <summary>
    /// For each peer, the revision of a compaction for whose stored hash it gave no usable answer. It is not asked for that hash
    /// again, because each failed request adds a line to the peer's log.
    /// </summary>
    private readonly Dictionary<ulong, long> _notStored = [];

    /// <summary>
    /// For each peer, the revision of the last compaction for which its stored hash was compared with this member's.
    /// </summary>
    private readonly Dictionary<ulong, long> _lastStored = [];
    private long _lastAgreed;

    /// <summary>
    /// The longest time that any peer has taken to answer a hash request. <c>Last</c> counts from the start of the last round
    /// that computed hashes, and <c>Before</c> is the value that it had until then.
    /// </summary>
    private (TimeSpan? Last, TimeSpan? Before) _took;

    /// <summary>
    /// How long peers take to compute a hash. It is the shorter time of the last two rounds that computed hashes, so that a
    /// single late response does not postpone the comparisons for long.
    /// </summary>
    public TimeSpan HashTime => (_took.Before < _took.Last ? _took.Before : _took.Last) ?? TimeSpan.Zero;

    /// <summary>Compares this member with peers. Those that do not answer are left out.</summary>
    /// <param name="hashes">
    /// Whether each peer is asked to compute a hash, for which it scans its database. The first peer hashes at its current
    /// revision. The others hash at that same revision if they have it, which also shows whether the peers agree with each other.
    /// </param>
    public async Task<List<KeyComparisonResult>> CompareAsync(IEnumerable<PeerAnswer> peers, bool hashes)
    {
        var findings = new List<KeyComparisonResult>();
        long revision = 0;
        KeyHash? own = null;
        if (hashes)
        {
            _took = (TimeSpan.Zero, _took.Last);
        }

        foreach (PeerAnswer peer in peers)
        {
            KeyComparisonResult? finding = await CompareRevisionFreelyAsync(peer).ConfigureAwait(false);
            if (hashes && await ScanAsync(peer, revision).ConfigureAwait(false) is { Answer: var theirs } scan)
            {
                if (revision == 0)
                {
                    revision = theirs.HashRevision;
                }

                if (own?.HashRevision != theirs.HashRevision)
                {
                    own = await HashAsync(theirs.HashRevision).ConfigureAwait(false);
                }

                finding = (finding ?? scan) with { Hash = theirs, HashAgrees = theirs.Matches(own) };
                if (finding.Agrees && peer.RunsGo)
                {
                    _lastAgreed = theirs.HashRevision;
                }

                local.Options.Metrics.HashComparisons.Add(finding.HashAgrees is null ? 0 : 1);
                local.Options.Metrics.HashMismatches.Add(finding.HashAgrees == false ? 1 : 0);
            }

            if (finding is not null)
            {
                findings.Add(finding);
            }
        }

        return findings;
    }

    /// <summary>
    /// Finds where a difference began by bisection, and returns words such as "at revision 7". They give bounds if the history is
    /// compacted, or if hashing takes too long.
    /// </summary>
    public async Task<string> FindBeginningAsync(KeyComparisonResult finding)
    {
        long start = _time.GetTimestamp();
        long low = Math.Max(_keyspace.CompactedRevision, 1), high = finding.DiffersAt;
        bool agreesAtLow = _keyspace.CompactedRevision <= 1;
        while (high - low > 1 && _time.GetElapsedTime(start) < s_searchLimit)
        {
            long middle = _lastAgreed > low && _lastAgreed < high ? _lastAgreed : low + ((high - low) / 2);
            if (await HashAsync(middle).ConfigureAwait(false) is not { } own
                || own.Matches(await AskAsync(finding.Peer, middle).ConfigureAwait(false)) is not { } agrees)
            {
                break;
            }

            if (agrees)
            {
                (low, agreesAtLow) = (middle, true);
            }
            else
            {
                high = middle;
            }
        }

        if (!agreesAtLow)
        {
            return $"at or before revision {high}";
        }

        return high - low > 1 ? $"between revisions {low + 1} and {high}" : $"at revision {high}";
    }

    /// <summary>Makes a peer hash at a revision; at its current one if that is 0, or if the peer does not have it.</summary>
    private async Task<KeyComparisonResult?> ScanAsync(PeerAnswer peer, long revision)
    {
        KeyComparisonResult? scan = revision == 0 ? null : await CompareRevisionAsync(peer, revision).ConfigureAwait(false);
        scan ??= await CompareRevisionAsync(peer, 0).ConfigureAwait(false);
        return scan is { Answer.Hash: HashOfNothing }
            ? await CompareRevisionAsync(peer, scan.Answer.HashRevision).ConfigureAwait(false)
            : scan;
    }

    /// <summary>
    /// Compares revisions without making the peer scan its database. It requests the hash of the second-to-last compaction, whose
    /// revision is the <c>CompactRevision</c> of the newest stored hash. A peer either answers that from memory or refuses
    /// (spec 03 §4.5). The answer also contains the peer's current revision. Returns null if there is no such compaction or no
    /// usable answer.
    /// </summary>
    private async Task<KeyComparisonResult?> CompareRevisionFreelyAsync(PeerAnswer peer)
    {
        long stored = _keyspace.CompactionHashes is [.., var last] ? last.CompactRevision : 0;
        if (stored <= 0 || _notStored.GetValueOrDefault(peer.Member.Id) == stored)
        {
            return null;
        }

        KeyComparisonResult? finding = null;
        for (int sample = 0; sample < Samples && finding is null or { IsQuiet: false, Lead: 0 }; sample++)
        {
            finding = await CompareRevisionAsync(peer, stored).ConfigureAwait(false);
            if (finding is null)
            {
                _notStored[peer.Member.Id] = stored;
                return null;
            }
        }

        KeyHash own = _keyspace.CompactionHashes.LastOrDefault(hash => hash.HashRevision == stored);
        if (own.Matches(finding!.Answer) is not { } agrees || _lastStored.GetValueOrDefault(peer.Member.Id) == stored)
        {
            return finding;
        }

        _lastStored[peer.Member.Id] = stored;
        return finding with { StoredHashAgrees = agrees };
    }

    /// <summary>
    /// Compares a peer's revision with this member's while writes continue. First the peer makes a linearizable read, so it has
    /// applied at least what this member had applied before. Then it reports its revision. Then this member makes a linearizable
    /// read, so it has applied at least what the peer had. The peer's revision must therefore lie between this member's revisions
    /// before and after; otherwise they have diverged. etcd 3.4 has no peer route for the first read, so a revision that is too
    /// low proves nothing there.
    /// </summary>
    private async Task<KeyComparisonResult?> CompareRevisionAsync(PeerAnswer peer, long hashRevision)
    {
        long before = _keyspace.Revision;
        bool hasCaughtUp = await local.Transport.CanReadAsync(peer.Member, local.Ending).ConfigureAwait(false);
        long start = _time.GetTimestamp();
        if (await AskAsync(peer, hashRevision).ConfigureAwait(false) is not { Revision: > 0 and long theirs } answer)
        {
            return null;
        }

        TimeSpan took = _time.GetElapsedTime(start);
        if (took > _took.Last)
        {
            _took.Last = took;
        }

        await reads.WaitAsync(local.Ending).ConfigureAwait(false);
        if (theirs == hashRevision && theirs <= _keyspace.CompactedRevision)
        {
            // The answer for a stored hash may carry the revision of that hash instead of the peer's current revision, and then
            // cannot be compared.
            return null;
        }

        answer = answer with { HashRevision = hashRevision == 0 ? theirs : hashRevision };
        long after = _keyspace.Revision;
        long lead = Math.Max(theirs - after, 0) + (hasCaughtUp ? Math.Min(theirs - before, 0) : 0);
        return new KeyComparisonResult(peer, answer, lead, IsQuiet: before == after);
    }

    /// <summary>
    /// Returns this member's hash at a revision. Returns null if it cannot be computed, or if members with the same keys could
    /// have different hashes at that revision.
    /// </summary>
    private async Task<KeyHash?> HashAsync(long revision)
    {
        try
        {
            // Check again after hashing, because a compaction in the meantime may have made the hash unfit for comparison.
            return _keyspace.HasPortableHash(revision)
                && await _keyspace.HashKvAsync(revision, _time, local.Ending).ConfigureAwait(false) is var hash
                && _keyspace.HasPortableHash(revision) ? hash : null;
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    private Task<KeyHash?> AskAsync(PeerAnswer peer, long revision) =>
        local.Transport.AskHashAsync(peer.Member, revision, local.Options, stores.Backend.Size, local.Ending);
}
