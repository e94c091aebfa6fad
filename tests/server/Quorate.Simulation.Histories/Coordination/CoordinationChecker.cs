using static Quorate.Simulation.Histories.Coordination.CoordinationHistory;

namespace Quorate.Simulation.Histories.Coordination;

/// <summary>
/// Checks the promises of locks, elections, leases and watches against the store's history. It compares revisions and no times,
/// so a slow machine cannot cause a finding.
/// </summary>
/// <param name="changes">All changes of the store while the clients ran.</param>
/// <param name="compacted">The highest revision that may have been compacted. Observers may skip what lies before it.</param>
internal sealed class CoordinationChecker(CoordinationHistory history, IEnumerable<StoredChange> changes, long compacted)
{
    private readonly StoredChange[] _changes = [.. changes.Where(history.Covers)];
    private readonly Dictionary<string, QueueReplay> _queues = [];

    /// <summary>Describes each broken promise, beginning with its kind and a colon.</summary>
    public IReadOnlyList<string> Check() =>
    [
        .. history.Grants.SelectMany(CheckGrant),
        .. history.Abandoned.Where(each => IsLeftBehind(each.Key, each.Revision))
            .Select(each => $"key left behind: {each.Key} still queues at revision {each.Revision}"),
        .. history.Renewals.Where(renewal => renewal is { FollowsEnd: true, Ttl: > 0 })
            .Select(renewal => $"renewal after the end: {renewal}"),
        .. history.Observations.Select(CheckObservation).OfType<string>(),
        .. history.Watches.Select(CheckWatch).OfType<string>(),
    ];

    /// <summary>
    /// A queue has only one oldest key. So there are never two holders if each key is the oldest when it is granted, and stays
    /// until its client releases it or its lease ends.
    /// </summary>
    private IEnumerable<string> CheckGrant(Grant grant)
    {
        StoredChange? release = _changes.Where(change => change.Key == history.MarkerOf(grant.Lease)).Skip(1).FirstOrDefault();
        QueueReplay.Place? place = FindPlace(grant.Key, grant.Revision);
        if (place is not null && place.Deleted < (release?.Revision ?? QueueReplay.Never))
        {
            yield return $"lock taken away: the key of {grant} was deleted at {place.Deleted}, while its lease lived";
            yield break;
        }

        StoredChange? firstUse = place?.Writes.Find(write => write.Value!.StartsWith(Proclamation, StringComparison.Ordinal));
        if (place is null or { HoldsFrom: QueueReplay.Never } || place.HoldsFrom > (firstUse ?? release)?.Revision)
        {
            yield return $"two holders: the key of {grant} was not the oldest";
            yield break;
        }

        if (grant.IsCampaign ? grant.Revision != place.Created : grant.Revision < place.HoldsFrom)
        {
            yield return $"revision does not fence: {grant} queued at {place.Created}, and holds from {place.HoldsFrom}";
        }

        // A member must ask the quorum when a wait ends, and then learns of all that was committed before.
        if (place.Writes[^1].Revision < place.HoldsFrom && history.Lags.Any(lag =>
            lag.Route == grant.Route && lag.Applied < place.HoldsFrom && lag.Committed >= place.Deleted))
        {
            yield return $"stale grant: {grant} had ended at {place.Deleted} before its member reached {place.HoldsFrom}";
        }
    }

    /// <summary>A key that was written again while it held the lock may stay, because a call may have succeeded.</summary>
    private bool IsLeftBehind(string key, long revision) =>
        FindPlace(key, revision) is { } place && (place.Writes.Count == 1 || place.HoldsFrom > place.Writes[^1].Revision);

    private string? CheckObservation(Observation observation)
    {
        List<(long Since, StoredChange Value)> leaders = QueueOf(observation.Election).Leaders;
        int next = 0;
        foreach (StoredChange seen in observation.Leaders)
        {
            int found = leaders.FindIndex(next, leader => leader.Value == seen);
            if (found < 0)
            {
                return $"wrong leader: {observation.Route} showed {seen}, which did not lead next";
            }

            // A compaction cancels a watch as soon as it passes the watch's position, which may be that of the last response.
            if (next > 0 && found > next && leaders[next - 1].Since >= compacted)
            {
                return $"leader skipped: {observation.Route} showed {seen} instead of {leaders[next].Value}";
            }

            next = found + 1;
        }

        return null;
    }

    private string? CheckWatch(Watch watch)
    {
        var owed = new Queue<StoredChange>(_changes.Where(change => change.Revision > watch.Created));
        long position = 0;
        foreach ((long revision, StoredChange? change) in watch.Responses)
        {
            StoredChange? next = owed.FirstOrDefault();
            if (change is not null && (!owed.TryDequeue(out _) || change != next))
            {
                return $"event repeated or skipped: {watch.Route} sent {change} instead of {next}";
            }

            if (change is null && revision >= next?.Revision)
            {
                return $"early notice: {watch.Route} reported progress to {revision} before {next}";
            }

            if (revision < position)
            {
                return $"notice goes backwards: {watch.Route} reported {revision} after {position}";
            }

            position = revision;
        }

        return null;
    }

    private QueueReplay.Place? FindPlace(string key, long revision) => QueueOf(key[..key.LastIndexOf('/')]).Find(key, revision);

    private QueueReplay QueueOf(string name) =>
        _queues.GetValueOrDefault(name) ?? (_queues[name] = new QueueReplay(name, _changes));
}
