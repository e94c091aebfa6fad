using System.Text;
using Quorate.Auth;
using Quorate.Diagnostics.Text;
using Quorate.Protocol;
using Quorate.Protocol.Membership;
using Quorate.Replication.Membership;
using Quorate.Server.Membership;
using Quorate.Server.Operations;
using Quorate.Server.Replication;
using Quorate.Storage.Schema;
using Member = Quorate.Server.Replication.Member;

namespace Quorate.Replication.Upkeep;

/// <summary>
/// The member's tasks that ticks of its loop start: publish its name and URLs and, on the leader, end expired leases, raise the
/// cluster version and finish a downgrade. Nothing here blocks the loop. Tasks with their own timers are in
/// <see cref="BackgroundTasks"/>.
/// </summary>
internal sealed class TickTasks(Member member, MemberOptions options, MemberLog log)
{
    private const int MaxExpiries = 500;
    private const int MaxCheckpoints = 1000;

    private static readonly TimeSpan s_expireInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan s_expireAgain = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan s_versionInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan s_checkpointInterval = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan s_fastForwardLimit = TimeSpan.FromSeconds(5);

    /// <summary>Up to this version, the database does not contain a storage version.</summary>
    private static readonly Version s_unversionedStorage = new(3, 5);

    private readonly TaskCompletionSource _published = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TimeProvider _time = options.Time;
    private readonly PeerPatches _patches = new(member, options.Time, log);
    private long _start;
    private long _lastExpiry;
    private long _lastVersionCheck;
    private long _lastDowngradeCheck;
    private long _lastCheckpoint;
    private bool _mayFastForward;
    private int _isPublishing;
    private int _isCheckingVersion;
    private int _isRaising;

    public IReadOnlyList<string> Warnings => _patches.Warnings;

    public Task Published => _published.Task;

    public bool IsPublished => _published.Task.IsCompletedSuccessfully;

    public void Start()
    {
        _start = _lastExpiry = _lastVersionCheck = _lastDowngradeCheck = _lastCheckpoint = _time.GetTimestamp();
        _mayFastForward = options.InitialElectionTickAdvance;
    }

    /// <summary>Called on the member loop when this member leads and has applied the first entry of its term.</summary>
    public void BeginLeading()
    {
        Publish();
        CheckVersion();
    }

    /// <summary>Called on the member loop at every tick.</summary>
    public void Tick()
    {
        Publish();
        FastForward();
        _patches.Tick();
        if (IsDue(ref _lastVersionCheck, s_versionInterval))
        {
            UpdateStorageVersion();
            CheckVersion();
        }

        if (!member.IsLeader)
        {
            return;
        }

        if (IsDue(ref _lastExpiry, s_expireInterval))
        {
            ExpireLeases();
        }

        if (options.LeaseCheckpoint && IsDue(ref _lastCheckpoint, s_checkpointInterval))
        {
            CheckpointLeases();
        }

        if (member.Cluster.DowngradeTarget is not null && IsDue(ref _lastDowngradeCheck, options.DowngradeCheckInterval))
        {
            CheckVersion();
        }
    }

    /// <summary>
    /// Adjusts the cluster version to the versions of the members, if this member is the leader (spec 04 §10.1).
    /// </summary>
    public void CheckVersion()
    {
        if (member.IsLeader && Interlocked.Exchange(ref _isCheckingVersion, 1) == 0)
        {
            _ = CheckVersionAsync();
        }
    }

    /// <summary>Raises a NOSPACE alarm for this member, unless it is already raised (spec 03 §5.2).</summary>
    public void RaiseNoSpace()
    {
        if (member.Alarms.Any(alarm => alarm.MemberID == member.Id && alarm.Alarm == AlarmType.Nospace)
            || Interlocked.Exchange(ref _isRaising, 1) != 0)
        {
            return;
        }

        log.Warn("message exceeded backend quota; raising alarm", ("quota-size-bytes", member.Quota),
            ("quota-size", ByteSize.Format(member.Quota)),
            ("error", EtcdErrors.NoSpace.Message));
        _ = RaiseAsync();

        async Task RaiseAsync()
        {
            await TryProposeAsync(new InternalRaftRequest
            {
                Alarm = new AlarmRequest
                {
                    Action = AlarmRequest.Types.AlarmAction.Activate,
                    MemberID = member.Id,
                    Alarm = AlarmType.Nospace
                },
            }).ConfigureAwait(false);
            Volatile.Write(ref _isRaising, 0);
        }
    }

    private bool IsDue(ref long last, TimeSpan interval)
    {
        if (_time.GetElapsedTime(last) < interval)
        {
            return false;
        }

        last = _time.GetTimestamp();
        return true;
    }

    /// <summary>
    /// Shortens the first election timeout once peers are connected: if there is a leader, it will contact this member soon (spec
    /// 04 §9.2).
    /// </summary>
    private void FastForward()
    {
        if (!_mayFastForward)
        {
            return;
        }

        int active = member.Cluster.Sorted.Count(peer => peer.Id != member.Id
            && member.Transport.ActiveSince(peer.Id) is not null);
        if (active > 1)
        {
            int forward = IsPlanted(Bug.StartIsTooHasty) ? 2 * options.ElectionTicks : options.ElectionTicks - 2;
            log.Info("initialized peer connections; fast-forwarding election ticks", log.Local, ("forward-ticks", forward),
                ("forward-duration", forward * options.HeartbeatInterval), ("election-ticks", options.ElectionTicks),
                ("election-timeout", options.ElectionTimeout), ("active-remote-members", active));
            member.Loop.AdvanceElection(forward);
        }

        _mayFastForward = active <= 1 && _time.GetElapsedTime(_start) < s_fastForwardLimit;
    }

    private void Publish()
    {
        if (!IsPublished && !member.Cluster.Removed.Contains(member.Id) && Interlocked.Exchange(ref _isPublishing, 1) == 0)
        {
            _ = PublishAsync();
        }
    }

    private async Task PublishAsync()
    {
        try
        {
            if (await NeedsV2RequestsAsync().ConfigureAwait(false))
            {
                ulong id = member.NextRequestId();
                byte[] entry = EntryPayload.EncodeV2Attributes(id, member.Id, options.Name, options.ClientUrls);
                await member.ProposeRaw(id, entry, member.Ending).ConfigureAwait(false);
            }
            else
            {
                var attributes = new Attributes { Name = options.Name };
                attributes.ClientUrls.AddRange(options.ClientUrls);
                await member.ProposeAsync(
                    new InternalRaftRequest
                    {
                        ClusterMemberAttrSet = new ClusterMemberAttrSetRequest
                        {
                            MemberID = member.Id,
                            MemberAttributes = attributes
                        },
                    },
                    member.Ending).ConfigureAwait(false);
            }

            log.Info("published local member to cluster through raft", log.Local, ("local-member-attributes", Describe()),
                log.Cluster,
                ("publish-timeout", options.RequestTimeout));
            _published.TrySetResult();
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            if (!member.Ending.IsCancellationRequested)
            {
                log.Warn("failed to publish local member to cluster through raft", log.Local,
                    ("local-member-attributes", Describe()),
                    ("publish-timeout", options.RequestTimeout), ("error", error.Message));
            }
        }

        Volatile.Write(ref _isPublishing, 0);
    }

    private string Describe() => $"{{Name:{options.Name} ClientURLs:[{string.Join(' ', options.ClientUrls)}]}}";

    /// <summary>
    /// Whether member attributes and the cluster version must be proposed as v2 requests. If that depends on a member that does
    /// not answer, waits for it for two election timeouts.
    /// </summary>
    private async Task<bool> NeedsV2RequestsAsync()
    {
        long start = _time.GetTimestamp();
        while (true)
        {
            ClusterView view = member.Cluster;
            PeerVersion?[] versions = view.IsAtLeast(5) ? [] : await GetVersionsAsync(view).ConfigureAwait(false);
            bool? isNeeded = VersionRule.NeedsV2Requests(view.Version, options.CompatVersion,
                [.. versions.Select(version => version is null ? null : EtcdVersion.ParseMinor(version.Server))]);
            if (isNeeded is not null || _time.GetElapsedTime(start) >= 2 * options.ElectionTimeout)
            {
                return isNeeded ?? false;
            }

            await _time.PauseAsync(options.HeartbeatInterval, member.Ending).ConfigureAwait(false);
        }
    }

    private Task<PeerVersion?[]> GetVersionsAsync(ClusterView view) =>
        Task.WhenAll(view.Sorted.Where(peer => peer.Id != member.Id)
        .Select(peer => AskVersionAsync(peer)));

    private async Task<PeerVersion?> AskVersionAsync(ClusterMember peer)
    {
        try
        {
            return await member.Transport.GetVersionAsync(peer, member.Ending).ConfigureAwait(false);
        }
        catch (Exception error) when (error is HttpRequestException or IOException or OperationCanceledException)
        {
            return null;
        }
    }

    private async Task CheckVersionAsync()
    {
        try
        {
            ClusterView view = member.Cluster;
            PeerVersion?[] answers = await GetVersionsAsync(view).ConfigureAwait(false);
            Version?[] servers = [.. answers.Select(answer => answer is null ? null : EtcdVersion.ParseMinor(answer.Server)),
                options.CompatVersion];
            if (member.IsLearner || !view.Members.ContainsKey(member.Id))
            {
                return;
            }

            if (view.DowngradeTarget is { } target && target == view.Version)
            {
                if (servers.All(server => server == target))
                {
                    await TryProposeAsync(new InternalRaftRequest
                    {
                        DowngradeInfoSet =
                        new DowngradeInfoSetRequest { Enabled = false }
                    })
                        .ConfigureAwait(false);
                    log.Info("the cluster has been downgraded", ("cluster-version", target.ToString(2)));
                }

                return;
            }

            if (VersionRule.Next(view.Version, view.DowngradeTarget, servers) is { } next && next != view.Version)
            {
                await SetVersionAsync(view.Version, next).ConfigureAwait(false);
            }
        }
        finally
        {
            Volatile.Write(ref _isCheckingVersion, 0);
        }
    }

    private async Task SetVersionAsync(Version? before, Version next)
    {
        bool needsV2Requests = await NeedsV2RequestsAsync().ConfigureAwait(false);
        string api = needsV2Requests ? "v2" : "v3";
        if (before is null)
        {
            log.Info($"setting up initial cluster version using {api} API", ("cluster-version", next.ToString(2)));
        }
        else
        {
            log.Info($"updating cluster version using {api} API", ("from", before.ToString(2)), ("to", next.ToString(2)));
        }

        if (!needsV2Requests)
        {
            await TryProposeAsync(new InternalRaftRequest
            {
                ClusterVersionSet =
                new ClusterVersionSetRequest { Ver = $"{next.ToString(2)}.0" }
            })
                .ConfigureAwait(false);
            return;
        }

        try
        {
            ulong id = member.NextRequestId();
            await member.ProposeRaw(id, EntryPayload.EncodeV2Version(id, next), member.Ending).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            log.Warn("failed to update cluster version", ("error", error.Message));
        }
    }

    /// <summary>Adjusts the version of the local database to the cluster version (spec 04 §10.3).</summary>
    public void UpdateStorageVersion()
    {
        if (options.CompatVersion < new Version(3, 6) || member.Cluster.Version is not { } version || version < new Version(3, 5))
        {
            return;
        }

        member.Applier.Call(() =>
        {
            Version stored = EtcdVersion.ParseMinor(Encoding.ASCII.GetString(member.Backend.ReadMeta(MetaKeys.StorageVersion)))
                ?? s_unversionedStorage;
            if (stored == version)
            {
                return;
            }

            log.Info("cluster version differs from storage version.", ("cluster-version", $"{version.ToString(2)}.0"),
                ("storage-version", $"{stored.ToString(2)}.0"));
            while (stored != version)
            {
                stored = new Version(stored.Major, stored.Minor + Math.Sign(version.Minor - stored.Minor));
                StoreStorageVersion(stored);
            }

            if (member.Cluster.DowngradeTarget == version)
            {
                log.Info("The server is ready to downgrade", ("target-version", $"{version.ToString(2)}.0"),
                    ("server-version", member.AdvertisedVersion));
            }
        });
    }

    private void StoreStorageVersion(Version version)
    {
        string text = $"{version.ToString(2)}.0";
        if (version == s_unversionedStorage)
        {
            member.Backend.Delete(Buckets.Meta, MetaKeys.StorageVersion);
        }
        else
        {
            member.Backend.Put(Buckets.Meta, MetaKeys.StorageVersion, Encoding.ASCII.GetBytes(text));
        }

        log.Info("updated storage version", ("new-storage-version", text));
    }

    private void ExpireLeases()
    {
        IReadOnlyList<long> expired = member.Leases.DequeueExpired(MaxExpiries, s_expireAgain);
        if (expired.Count > 0)
        {
            _ = RevokeAsync(expired, member.Term);
        }
    }

    /// <summary>
    /// Revokes expired leases. After a pause of the process, this member may no longer be the leader, and the new leader may have
    /// renewed the leases. So it first confirms its leadership, and proposes only in the term in which it found the leases
    /// expired (spec 08 §21, B-36).
    /// </summary>
    private async Task RevokeAsync(IReadOnlyList<long> leases, ulong term)
    {
        try
        {
            await (IsPlanted(Bug.DeposedLeaderEndsLeases) ? new ValueTask(
                _time.PauseAsync(options.HeartbeatInterval, member.Ending))
                : member.ReadBarrierAsync(member.Ending)).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or OperationCanceledException)
        {
            return;
        }

        foreach (long lease in leases)
        {
            options.Metrics.ExpiredLeases.Add();
            _ = TryProposeAsync(
                new InternalRaftRequest
                {
                    LeaseRevoke = new LeaseRevokeRequest { ID = lease },
                    Header = member.Auth.HeaderOfRoot()
                },
                IsPlanted(Bug.DeposedLeaderEndsLeases) ? 0 : term);
        }
    }

    private void CheckpointLeases()
    {
        foreach ((long Id, long Remaining)[] part in member.Leases.DequeueCheckpoints(s_checkpointInterval).Chunk(MaxCheckpoints))
        {
            var request = new LeaseCheckpointRequest();
            request.Checkpoints.AddRange(part.Select(lease =>
                new LeaseCheckpoint { ID = lease.Id, RemainingTTL = lease.Remaining }));
            _ = TryProposeAsync(new InternalRaftRequest { LeaseCheckpoint = request });
        }
    }

    /// <summary>Deletes the stored remaining time of a lease, before the lease is renewed.</summary>
    public Task ForgetCheckpointAsync(long lease)
    {
        var request = new LeaseCheckpointRequest();
        request.Checkpoints.Add(new LeaseCheckpoint { ID = lease });
        return TryProposeAsync(new InternalRaftRequest { LeaseCheckpoint = request });
    }

    /// <summary>Proposes a request. A failure is only logged, because a later tick repeats what is still needed.</summary>
    private async Task TryProposeAsync(InternalRaftRequest request, ulong onlyInTerm = 0)
    {
        try
        {
            await member.ProposeInTermAsync(request, onlyInTerm, member.Ending).ConfigureAwait(false);
        }
        catch (Exception error) when (error is EtcdException or AuthException or OperationCanceledException)
        {
            if (error is EtcdException { Kind: not EtcdErrorKind.LeaseNotFound }
                && !member.Ending.IsCancellationRequested)
            {
                log.Warn("failed to propose", log.Local, ("error", error.Message));
            }
        }
    }
}
