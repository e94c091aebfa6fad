using Quorate.Diagnostics.Logging;
using Quorate.Mvcc;
using Quorate.Protocol;
using Quorate.Protocol.Verdicts;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Upkeep.Corruption;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Background;

/// <summary>
/// Compares the members' key histories by their hashes, and raises an alarm for a member that differs (spec 03 §5.3). Each public
/// method makes one check; the caller schedules them.
/// </summary>
internal sealed class CorruptionChecks(Member member, IPeerTransport transport)
{
    private static readonly Version s_storesHashes = new(3, 6);

    private long _checkedRevision;

    /// <summary>
    /// Checks a restarted member before it serves clients. Throws a <see cref="BootstrapException"/> if another member has a
    /// different hash for the same history.
    /// </summary>
    public async Task CheckInitiallyAsync(CancellationToken cancellation)
    {
        Log(LogLevel.Info, "starting initial corruption check");
        KeyHash own;
        try
        {
            own = await member.Keyspace.HashKvAsync(0, member.Options.Time, cancellation).ConfigureAwait(false);
        }
        catch (EtcdException error)
        {
            // The store gave up the state that was being hashed, because the member has moved far beyond it, for example by
            // installing a snapshot.
            Log(LogLevel.Warn, "skipped initial corruption check", ("error", error.Message));
            return;
        }

        List<(ulong Id, KeyHash Hash)> answers = await AskAllAsync(own.HashRevision, cancellation).ConfigureAwait(false);
        foreach (ulong silent in member.Cluster.Members.Keys.Except([member.Id, .. answers.Select(each => each.Id)]))
        {
            Log(LogLevel.Warn, "failed hash kv request", ("remote-peer-id", silent.ToString("x")),
                ("requested-revision", own.HashRevision));
        }

        foreach ((ulong peer, KeyHash theirs) in answers.Where(each => each.Hash.Hash != own.Hash))
        {
            string what = own.Matches(theirs) is null ? "compact revision" : "hash";
            Log(LogLevel.Warn, $"found different {what} values from remote peer", ("local-member-revision", own.HashRevision),
                ("local-member-compact-revision", own.CompactRevision), ("local-member-hash", own.Hash),
                ("remote-peer-id", peer.ToString("x")), ("remote-peer-compact-revision", theirs.CompactRevision),
                ("remote-peer-hash", theirs.Hash));
        }

        if (answers.Exists(each => own.Matches(each.Hash) == false))
        {
            throw new BootstrapException($"{member.Id:x} found data inconsistency with peers");
        }

        Log(LogLevel.Info, "initial corruption checking passed; no corruption");
    }

    /// <summary>
    /// On the leader, compares the current hash of the key history with those of all peers, and raises a CORRUPT alarm at the
    /// first mismatch. On other members it does nothing.
    /// </summary>
    public async Task CheckPeriodicallyAsync(CancellationToken cancellation)
    {
        if (!member.IsLeader)
        {
            return;
        }

        KeyHash first = await member.Keyspace.HashKvAsync(0, member.Options.Time, cancellation).ConfigureAwait(false);
        List<(ulong Id, KeyHash Hash)> answers = await AskAllAsync(first.HashRevision, cancellation).ConfigureAwait(false);
        await member.ReadBarrierAsync(cancellation).ConfigureAwait(false);
        KeyHash second = await member.Keyspace.HashKvAsync(0, member.Options.Time, cancellation).ConfigureAwait(false);
        if (first.Matches(second) == false)
        {
            Log(LogLevel.Warn, "found hash mismatch", ("revision-1", first.HashRevision),
                ("compact-revision-1", first.CompactRevision), ("hash-1", first.Hash),
                ("revision-2", second.HashRevision), ("compact-revision-2", second.CompactRevision), ("hash-2", second.Hash));
            await RaiseAsync(member.Id, cancellation).ConfigureAwait(false);
            return;
        }

        foreach ((ulong peer, KeyHash theirs) in answers)
        {
            if (FindMismatch(theirs, first, second) is { } mismatch)
            {
                Log(LogLevel.Warn, mismatch, ("leader-compact-revision", first.CompactRevision), ("leader-hash", first.Hash),
                    ("follower-compact-revision", theirs.CompactRevision), ("follower-hash", theirs.Hash),
                        ("follower-peer-id", peer.ToString("x")));
                await RaiseAsync(peer, cancellation).ConfigureAwait(false);
                return;
            }
        }

        Log(LogLevel.Info, "finished peer corruption check", ("number-of-peers-checked", answers.Count));
    }

    /// <summary>Compares the hashes that the members stored at compactions. Only the leader does anything.</summary>
    /// <param name="raisesAlarm">
    /// If false, a difference is only logged, and the check avoids requests that make members compute a hash again: it requests
    /// each hash once, and none from members before 3.6, which do not store them.
    /// </param>
    public async Task CheckCompactionsAsync(bool raisesAlarm, CancellationToken cancellation)
    {
        if (!member.IsLeader || (!raisesAlarm && (member.Cluster.Version is not { } version || version < s_storesHashes)))
        {
            return;
        }

        int members = member.Cluster.Members.Count;
        KeyHash[] hashes = [.. member.Keyspace.CompactionHashes.Where(hash => hash.HashRevision > _checkedRevision)
            .OrderByDescending(hash => hash.HashRevision)];
        foreach (KeyHash own in hashes)
        {
            List<(ulong Id, KeyHash Hash)> answers = await AskAllAsync(own.HashRevision, cancellation).ConfigureAwait(false);
            answers.RemoveAll(each => own.Matches(each.Hash) is null);
            int answered = answers.Count;
            answers.Insert(0, (member.Id, own));
            ILookup<uint, ulong> byHash = answers.ToLookup(each => each.Hash.Hash, each => each.Id);
            if (byHash.Count > 1)
            {
                Log(LogLevel.Error, "Detected compaction hash mismatch", ("leader-hash", own.Hash),
                    ("revision", own.HashRevision), ("compact-revision", own.CompactRevision),
                    ("hashes", byHash.Select(same => $"{same.Key}: {string.Join(' ', same.Select(id => id.ToString("x")))}")));
                if (raisesAlarm)
                {
                    await RaiseForMinorityAsync(byHash, members, cancellation).ConfigureAwait(false);
                    return;
                }
            }
            else if (answers.Count == members)
            {
                Log(LogLevel.Info, "successfully checked hash on whole cluster", ("number-of-peers-checked", answered),
                    ("revision", own.HashRevision));
            }

            if (answers.Count == members || !raisesAlarm)
            {
                _checkedRevision = own.HashRevision;
                break;
            }
        }

        if (raisesAlarm || hashes.Length > 0)
        {
            Log(LogLevel.Info, "finished compaction hash check", ("number-of-hashes-checked", hashes.Length));
        }
    }

    /// <summary>
    /// Compares a follower's hash with two of the leader's, taken before and after the follower was asked. Returns a description
    /// of the mismatch; null if none is found, which includes hashes that cannot be compared.
    /// </summary>
    private static string? FindMismatch(KeyHash follower, KeyHash before, KeyHash after)
    {
        if (follower.Revision > after.Revision)
        {
            return "revision from follower must be less than or equal to leader's";
        }

        if (follower.CompactRevision > after.CompactRevision)
        {
            return "compact revision from follower must be less than or equal to leader's";
        }

        return before.Matches(follower) == false ? "same compact revision then hashes must match" : null;
    }

    /// <summary>
    /// Raises an alarm for each member whose hash differs from the majority's, or one for the whole cluster (member id 0) if no
    /// hash has a majority.
    /// </summary>
    private async Task RaiseForMinorityAsync(ILookup<uint, ulong> byHash, int members, CancellationToken cancellation)
    {
        IEnumerable<ulong>? majority = byHash.FirstOrDefault(same => same.Count() >= Majority.Of(members));
        ulong[] corrupt = majority is null ? [0] : [.. byHash.SelectMany(same => same).Except(majority).Order()];
        foreach (ulong id in corrupt)
        {
            await RaiseAsync(id, cancellation).ConfigureAwait(false);
        }
    }

    private async Task<List<(ulong Id, KeyHash Hash)>> AskAllAsync(long revision, CancellationToken cancellation)
    {
        List<(ulong, KeyHash)> answers = [];
        foreach (ClusterMember peer in member.Cluster.Sorted.Where(peer => peer.Id != member.Id))
        {
            if (await transport.AskHashAsync(peer, revision, member.Options, member.Backend.Size, cancellation)
                .ConfigureAwait(false) is { } hash)
            {
                answers.Add((peer.Id, hash with { HashRevision = revision }));
            }
        }

        return answers;
    }

    /// <summary>
    /// Raises a CORRUPT alarm. It names the corrupt member only if this member emulates etcd 3.6 or later, because earlier
    /// versions send the id 0.
    /// </summary>
    private async Task RaiseAsync(ulong id, CancellationToken cancellation)
    {
        var alarm = new AlarmRequest
        {
            Action = AlarmRequest.Types.AlarmAction.Activate,
            MemberID = member.Options.CompatVersion >= new Version(3, 6) ? id : 0,
            Alarm = AlarmType.Corrupt,
        };
        await member.ProposeAsync(new InternalRaftRequest { Alarm = alarm }, cancellation).ConfigureAwait(false);
    }

    private void Log(LogLevel level, string message, params (string Key, object? Value)[] fields) =>
        member.Options.Log?.Invoke(level, message, [("local-member-id", member.Id.ToString("x")), .. fields]);
}
