using System.Diagnostics;
using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Auth;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Text;
using Quorate.Fairness;
using Quorate.Mvcc;
using Quorate.Mvcc.Reading;
using Quorate.Protocol;
using Quorate.Replication.Membership;
using Quorate.Replication.Running;
using Quorate.Server.Api.Calls;
using Quorate.Storage.Bolt;
using Quorate.Storage.Files;
using Quorate.Storage.Schema;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Server.Api.Services;

/// <summary>The Maintenance service (spec 03 §4).</summary>
internal sealed class MaintenanceService(ServiceContext services, HealthService health) : Maintenance.MaintenanceBase
{
    public override async Task<AlarmResponse> Alarm(AlarmRequest request, ServerCallContext context)
    {
        // Refuse unknown actions and alarm types here. In the Raft log, they would stop members of other versions for good (spec
        // 03 §4.1).
        if (!Enum.IsDefined(request.Action))
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, "etcdserver: unknown alarm action"));
        }

        if (request.Action == AlarmRequest.Types.AlarmAction.Activate && !Enum.IsDefined(request.Alarm))
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, "etcdserver: unknown alarm type"));
        }

        if (request.Action != AlarmRequest.Types.AlarmAction.Get && services.Identity.MustCheck(context))
        {
            // Raising an alarm stops the writes of the whole cluster, so it is left to root.
            AuthInfo? caller = await services.Identity.IdentifyAsync(context).ConfigureAwait(false);
            services.Member.Auth.CheckAdmin(caller,
                request.Action == AlarmRequest.Types.AlarmAction.Deactivate ? [ReservedRoles.Maintainer] : []);
        }

        AlarmResponse response = await services.Proposals
            .ProposeAsync<AlarmResponse>(new InternalRaftRequest { Alarm = request }, null, context)
            .ConfigureAwait(false);
        services.Fill(response.Header);
        return response;
    }

    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
    {
        Member member = services.Member;
        bool isNew = member.Options.CompatVersion >= new Version(3, 6);
        var response = new StatusResponse
        {
            Header = services.Header(),
            Version = member.AdvertisedVersion,
            DbSize = member.Backend.Size,
            DbSizeInUse = member.Backend.SizeInUse,
            Leader = member.LeaderId,
            RaftIndex = member.CommittedIndex,
            RaftTerm = member.AppliedTerm,
            RaftAppliedIndex = member.AppliedIndex,
            IsLearner = member.IsLearner,
        };
        if (isNew)
        {
            response.StorageVersion = StorageVersion.Of(services.Member);
            response.DbSizeQuota = member.Options.QuotaBackendBytes == 0 ? 2L * 1024 * 1024 * 1024
                : member.Options.QuotaBackendBytes;
            response.DowngradeInfo = member.Cluster.DowngradeTarget is { } target
                ? new DowngradeInfo { Enabled = true, TargetVersion = $"{target.Major}.{target.Minor}.0" }
                : new DowngradeInfo();
        }

        if (member.LeaderId == 0)
        {
            response.Errors.Add(EtcdErrors.NoLeader.Message);
        }

        string end = member.Options.CompatVersion >= new Version(3, 7) ? "" : " ";
        foreach (AlarmMember alarm in member.Alarms)
        {
            response.Errors.Add((alarm.MemberID == 0 ? "" : $"memberID:{alarm.MemberID} ")
                + $"alarm:{alarm.Alarm.ToString().ToUpperInvariant()}{end}");
        }

        if (member.Divergence.Reason is { } divergence)
        {
            response.Errors.Add(divergence);
        }

        if (member.Options.Disk?.Wait.Reason is { } wait)
        {
            response.Errors.Add(wait);
        }

        // Warnings go into a separate field. Operators and their tools treat any text among the errors as ill health, and may
        // replace the member (spec 03 §4.2).
        response.Notices.AddRange(member.Warnings);
        return Task.FromResult(response);
    }

    public override async Task<DefragmentResponse> Defragment(DefragmentRequest request, ServerCallContext context)
    {
        health.SetServing(!services.Options.StopOnDefrag, "defrag is active");
        try
        {
            services.Member.Options.Metrics.DefragsInFlight.Set(1);
            long start = Stopwatch.GetTimestamp();
            services.Log(LogLevel.Info, "starting defragment");
            await services.Member.DefragmentAsync(context.CancellationToken).ConfigureAwait(false);
            services.Log(LogLevel.Info, "finished defragment");
            services.Member.Options.Metrics.BackendDefrag.ObserveSince(start);
        }
        finally
        {
            services.Member.Options.Metrics.DefragsInFlight.Set(0);
            health.SetServing(true);
        }

        return new DefragmentResponse();
    }

    public override async Task<HashResponse> Hash(HashRequest request, ServerCallContext context)
    {
        using ReadTransactionHold copy = await HoldAsync("hash", context).ConfigureAwait(false);
        long start = Stopwatch.GetTimestamp();
        var response = new HashResponse { Header = services.Header() };
        response.Hash = await WholeHashAsync(copy, context).ConfigureAwait(false);
        services.Member.Options.Metrics.WholeHash.ObserveSince(start);
        return response;
    }

    public override async Task<HashKVResponse> HashKV(HashKVRequest request, ServerCallContext context)
    {
        long start = Stopwatch.GetTimestamp();
        Job job = services.AccountOf(context).StartJob();
        var pace = new BackgroundPace(services.Member.Keyspace, services.Member.Options.Time);
        await job.TurnAsync();
        KeyHash hash = await services.Member.Keyspace.HashAsync(request.Revision, async () =>
        {
            await pace.CountAsync(BackgroundPace.BytesPerStep, context.CancellationToken).ConfigureAwait(false);
            using BackgroundPace.Wait wait = pace.BeginWait();
            await job.TurnAsync();
            context.CancellationToken.ThrowIfCancellationRequested();
        }).ConfigureAwait(false);
        services.Member.Options.Metrics.KeyHash.ObserveSince(start);
        var response = new HashKVResponse
        {
            Header = services.Header(hash.Revision),
            Hash = hash.Hash,
            CompactRevision = hash.CompactRevision
        };
        if (services.Member.Options.CompatVersion >= new Version(3, 6))
        {
            response.HashRevision = hash.HashRevision;
        }

        return response;
    }

    public override Task Snapshot(SnapshotRequest request, IServerStreamWriter<SnapshotResponse> responseStream,
        ServerCallContext context)
    {
        Task sending = SendSnapshotAsync(responseStream, context);
        CallMetadata.VerifiedCallerOf(context)?.LetFinish(context, sending);
        return sending;
    }

    private async Task SendSnapshotAsync(IServerStreamWriter<SnapshotResponse> responseStream, ServerCallContext context)
    {
        long start = Stopwatch.GetTimestamp();
        await ConfirmLearnerIsCurrentAsync(context.CancellationToken).ConfigureAwait(false);
        using ReadTransactionHold database = await HoldAsync("snapshot for a client", context).ConfigureAwait(false);
        using var abortable = new AbortableResponse(context.CancellationToken);
        database.Failed += abortable.End;
        string version = services.Member.Options.CompatVersion >= new Version(3, 6) ? StorageVersion.Of(services.Member) : "";
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        ulong remaining = (ulong)database.Size;
        (string, object?)[] what = [("total-bytes", database.Size), ("size", ByteSize.Format(database.Size)),
            ("storage-version", version)];
        services.Log(LogLevel.Info, "sending database snapshot to client", what);
        var pace = new BackgroundPace(services.Member.Keyspace, services.Member.Options.Time);
        Job job = services.AccountOf(context).StartJob();
        foreach (byte[] blob in database.ReadParts(32 * 1024))
        {
            await pace.CountAsync(blob.Length, context.CancellationToken).ConfigureAwait(false);
            using (pace.BeginWait())
            {
                await job.TurnAsync();
            }

            hash.AppendData(blob);
            remaining -= (ulong)blob.Length;
            var part = new SnapshotResponse
            {
                RemainingBytes = remaining,
                Blob = UnsafeByteOperations.UnsafeWrap(blob),
                Version = version
            };
            Task sending = responseStream.WriteAsync(part, abortable.Token);
            using BackgroundPace.Wait wait = pace.BeginWait();
            await abortable.SendAsync(sending).ConfigureAwait(false);
        }

        var last = new SnapshotResponse { Blob = ByteString.CopyFrom(hash.GetHashAndReset()), Version = version };
        await abortable.SendAsync(responseStream.WriteAsync(last, abortable.Token)).ConfigureAwait(false);
        services.Member.Options.Metrics.BackendSnapshot.ObserveSince(start);
        services.Log(LogLevel.Info, "successfully sent database snapshot to client",
            [.. what, ("took", Stopwatch.GetElapsedTime(start))]);
    }

    public override async Task<MoveLeaderResponse> MoveLeader(MoveLeaderRequest request, ServerCallContext context)
    {
        if (!services.Member.IsLeader)
        {
            throw EtcdErrors.NotLeader;
        }

        await services.Member.MoveLeaderAsync(request.TargetID, context.CancellationToken).ConfigureAwait(false);
        return new MoveLeaderResponse();
    }

    public override async Task<DowngradeResponse> Downgrade(DowngradeRequest request, ServerCallContext context)
    {
        if (services.Member.Cluster.Version is null)
        {
            throw services.AsOfVersion(EtcdErrors.ClusterVersionNotFoundDuringDowngrade);
        }

        switch (request.Action)
        {
            case DowngradeRequest.Types.DowngradeAction.Validate:
                await ValidateDowngradeAsync(request.Version, context).ConfigureAwait(false);
                break;
            case DowngradeRequest.Types.DowngradeAction.Enable:
                Version target = await ValidateDowngradeAsync(request.Version, context).ConfigureAwait(false);
                await SetDowngradeAsync(new() { Enabled = true, Ver = $"{target.Major}.{target.Minor}.0" }, context)
                    .ConfigureAwait(false);
                break;
            case DowngradeRequest.Types.DowngradeAction.Cancel:
                await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
                if (services.Member.Cluster.DowngradeTarget is not null)
                {
                    if (!await services.Member.PeerVersions.MayEndDowngradeAsync().ConfigureAwait(false))
                    {
                        throw new EtcdException(StatusCode.FailedPrecondition,
                            "etcdserver: cannot cancel the downgrade while a member runs Go etcd 3.4 or does not answer; "
                            + "start that member with Quorate, or remove it");
                    }

                    await SetDowngradeAsync(new(), context).ConfigureAwait(false);
                }
                else if (services.Member.Options.CompatVersion < new Version(3, 6))
                {
                    throw EtcdErrors.NoInflightDowngradeJob;
                }

                break;
            default:
                throw new RpcException(new Status(StatusCode.Unknown, "etcdserver: unknown method"));
        }

        Version version = services.Member.Cluster.Version!;
        return new DowngradeResponse
        {
            Header = services.Header(),
            Version = version.ToString(2) + (services.Member.Options.CompatVersion < new Version(3, 6) ? ".0" : "")
        };
    }

    private async Task<Version> ValidateDowngradeAsync(string text, ServerCallContext context)
    {
        if (EtcdVersion.ParseMinor(text) is not { } target)
        {
            throw EtcdErrors.WrongDowngradeTargetVersionFormat;
        }

        await services.Reads.BarrierAsync(context.CancellationToken).ConfigureAwait(false);
        Version current = services.Member.Cluster.Version!;

        // A member of 3.4 does not know the entry of a downgrade, and crashes when it applies it.
        if (target != new Version(current.Major, Math.Max(current.Minor - 1, 0))
            || services.Member.PeerVersions.KnowsMembersOf34)
        {
            throw EtcdErrors.InvalidDowngradeTargetVersion;
        }

        return services.Member.Cluster.DowngradeTarget is null ? target : throw EtcdErrors.ClusterHasADowngradeJobInProgress;
    }

    private async Task SetDowngradeAsync(Protocol.Membership.DowngradeInfoSetRequest request, ServerCallContext context) =>
        await services.Proposals.ProposeAsync<object>(new InternalRaftRequest { DowngradeInfoSet = request }, null, context)
            .ConfigureAwait(false);

    private async Task<uint> WholeHashAsync(ReadTransactionHold copy, ServerCallContext context)
    {
        Job job = services.AccountOf(context).StartJob();
        using IEnumerator<uint> steps = copy.Read(HashSteps).GetEnumerator();
        Func<BoltReadTransaction, bool> step = _ => steps.MoveNext();
        uint hash = 0;
        while (copy.Read(step))
        {
            hash = steps.Current;
            await job.TurnAsync();
            context.CancellationToken.ThrowIfCancellationRequested();
        }

        return hash;
    }

    /// <summary>
    /// A learner can be cut off for days while its cluster works, so its snapshot would silently replace a newer one. A voter is
    /// not asked: as in etcd, its snapshot is a way out of a lost quorum.
    /// </summary>
    private async Task ConfirmLearnerIsCurrentAsync(CancellationToken cancellation)
    {
        try
        {
            if (services.Member.IsLearner)
            {
                await services.Member.ReadBarrierAsync(cancellation).ConfigureAwait(false);
            }
        }
        catch (EtcdException error) when (error.Kind != EtcdErrorKind.ServerStopped)
        {
            // Go's client repeats a snapshot without end after UNAVAILABLE, so a nightly job would hang instead of failing.
            throw new EtcdException(StatusCode.FailedPrecondition, "etcdserver: this learner cannot confirm that its data is "
                + $"current ({error.Message}); take the snapshot at a voter. If all voters are lost, stop this member, and run "
                + "`etcdutl recover` on its data directory");
        }
    }

    private async Task<ReadTransactionHold> HoldAsync(string holder, ServerCallContext context) =>
        services.Member.Keyspace.OldStates
        .Hold(await services.Member.SnapshotAsync(context.CancellationToken).ConfigureAwait(false), holder);

    /// <summary>
    /// Computes the CRC-32C of the whole database, and yields the value so far after each bucket name and each pair, so that the
    /// caller can pause. It leaves out the consistent index, the term and the storage version.
    /// </summary>
    private static IEnumerable<uint> HashSteps(BoltReadTransaction copy)
    {
        uint hash = 0;
        foreach (byte[] name in copy.BucketNames())
        {
            yield return hash = Crc32C.Update(hash, name);
            bool isMeta = name.AsSpan().SequenceEqual(Buckets.Meta);
            BoltCursor cursor = copy.Bucket(name)!.Cursor();
            for (bool more = cursor.First(); more; more = cursor.Next())
            {
                if (isMeta && (cursor.Key.SequenceEqual(MetaKeys.ConsistentIndex) || cursor.Key.SequenceEqual(MetaKeys.Term)
                    || cursor.Key.SequenceEqual(MetaKeys.StorageVersion)))
                {
                    continue;
                }

                yield return hash = Crc32C.Update(Crc32C.Update(hash, cursor.Key), cursor.Value);
            }
        }
    }
}
