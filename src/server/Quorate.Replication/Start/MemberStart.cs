using Quorate.Mvcc.Backing;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Replication.Start.Bootstrap;
using Quorate.Replication.Start.Joining;
using Quorate.Replication.Start.Recovery;
using Quorate.Replication.Start.Rules;
using Quorate.Storage;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Start;

/// <summary>
/// One start of a member. Without a log, it finds its cluster, and then creates its files. With a log, it opens the directory and
/// asks other hosts, and only its last step forces a recovery or finishes a first start. <see cref="StartRules"/> judge each step
/// before the next, so that a refused member goes no further.
/// </summary>
/// <param name="joiner">Null without --join.</param>
internal sealed class MemberStart(MemberOptions given, IPeerTransport transport, Joiner? joiner = null)
{
    private readonly MemberOptions _settings = joiner?.Options ?? given;
    private readonly MemberLogger _log = new(given.Log);

    /// <inheritdoc cref="ProcessFacts.IsRepaired"/>
    private bool _isRepaired;

    /// <inheritdoc cref="ProcessFacts.IsRetry"/>
    public bool IsRetry { get; init; }

    /// <summary>Receives the peer URLs that the stored data has for this member, and may refuse the start by throwing.</summary>
    public Action<IReadOnlyList<string>>? CheckPeerUrls { get; init; }

    /// <summary>Called when the member exists, before its transport starts.</summary>
    public Action<Member>? Identified { get; init; }

    private bool Forces => StartRules.Forces(
        new ProcessFacts { HasForceFlag = _settings.ForceNewCluster, IsRetry = IsRetry, IsRepaired = _isRepaired });

    /// <summary>What a first start does with the cluster that its flags describe.</summary>
    private StartKind KindByFlags => _settings.JoinsExisting ? StartKind.JoinExisting : StartKind.Found;

    private StartRefusals Refusals => new(_settings, _log);

    /// <summary>Returns the member, which serves clients when <see cref="Member.Ready"/> completes.</summary>
    /// <exception cref="BootstrapException">The member cannot start.</exception>
    /// <exception cref="DataAppearedException">The start must be repeated.</exception>
    public async Task<Member> RunAsync(CancellationToken cancellation)
    {
        // The host has done these two steps too, to prepare its ports and flags. But it may have waited for DNS or a discovery
        // service since, and a disk may have been mounted meanwhile.
        if (joiner is not null)
        {
            SpareLearnerData.In(_settings).FinishDiscarding();
        }

        bool hasLog = joiner is not { BeganEmpty: true } && WriteAheadLog.Exists(_settings.Files, _settings.LogDirectory);
        Task<MemberParts> creating = hasLog ? StartFromLogAsync(cancellation) : StartEmptyAsync(cancellation);
        var member = new Member(await creating.ConfigureAwait(false));
        SpareLearnerData.In(_settings).ForgetDiscarding();
        joiner?.Attach(member);
        Identified?.Invoke(member);
        member.Start();
        joiner?.Follow(member);
        return member;
    }

    /// <remarks>
    /// Without a log, --force-new-cluster forces nothing. But it is recorded, so the next start with it counts as the second.
    /// </remarks>
    private async Task<MemberParts> StartEmptyAsync(CancellationToken cancellation)
    {
        if (joiner is null && KindByFlags == StartKind.Found && new NearbyData(_settings).FindRefusal() is { } refusal)
        {
            throw refusal;
        }

        // With --join, the hosts come first: a disk may still be mounted, so the directory stays untouched during that wait.
        JoinResult? joined = joiner is null ? null : await joiner.WaitForClusterAsync(cancellation).ConfigureAwait(false);
        Version version = joined?.Version ?? _settings.CompatVersion;
        MemberOptions options = MemberFactory.Equip(_settings with { CompatVersion = version });
        using var directory = new MemberDirectory(options, _log, cancellation);
        directory.Prepare(hasLog: false);
        var checks = new FirstStartChecks(options, transport, _log);
        RemoteCluster cluster = joined?.Cluster ?? await checks.ChooseClusterAsync(cancellation).ConfigureAwait(false);

        StartKind kind = joined?.Kind ?? KindByFlags;
        if (kind == StartKind.Enrol)
        {
            checks.WarnOfLowerQuota([cluster]);
        }

        ClusterMember own = cluster.Members.First(member =>
            kind == StartKind.Enrol ? member.IsAtAnyOf(options.PeerUrls) : member.Name == options.Name);
        return Finish(kind, directory, directory.Create(cluster, own.Id), cluster, options);
    }

    /// <summary>
    /// A start with a stored key index does not check all pages of the database, so it may meet damage late. It then deletes that
    /// index and begins again: the second attempt checks every page, and replaces a damaged database.
    /// </summary>
    private async Task<MemberParts> StartFromLogAsync(CancellationToken cancellation)
    {
        MemberOptions options = MemberFactory.Equip(_settings);
        while (true)
        {
            try
            {
                using var directory = new MemberDirectory(options, _log, cancellation);
                return await ContinueAsync(directory, cancellation).ConfigureAwait(false);
            }
            catch (StorageException error)
            {
                if (!Backend.DeleteStoredIndex(options.Files, options.StoredIndexPath))
                {
                    throw;
                }

                _log.Warn("the database is damaged; starting again with a check of all of it", ("error", error.Message));
            }
        }
    }

    private async Task<MemberParts> ContinueAsync(MemberDirectory directory, CancellationToken cancellation)
    {
        // Open the directory, and judge its data.
        MemberOptions options = directory.Options;
        directory.Prepare(hasLog: true);
        (OpeningFacts opening, StoredState stored) = await OpenOrRepairAsync(directory, cancellation).ConfigureAwait(false);
        DataFacts data = stored.ReadFacts();
        if (StartRules.CheckData(opening, data) is { } refusal)
        {
            throw Refusals.Describe(refusal, stored);
        }

        CheckPeerUrls?.Invoke(stored.Applied.Members.GetValueOrDefault(stored.Id)?.PeerUrls ?? []);

        // Ask the peers.
        if (StartRules.NeedsSilentPeers(opening, data))
        {
            await RefuseIfPeerRunsAsync(options, stored, cancellation).ConfigureAwait(false);
        }

        StartKind kind = opening.Forces ? StartKind.Force : StartKind.Restart;
        RemoteCluster? first = null;
        if (kind == StartKind.Restart && stored.IsUnfinished)
        {
            first = await new FirstStartResumer(options, _log, new FirstStartChecks(options, transport, _log))
                .FindClusterAsync(stored, cancellation).ConfigureAwait(false);
            if (first is not null)
            {
                kind = KindByFlags;
            }
        }

        // Ask the hosts of --join, which can forbid the start, and tell which version of etcd to act as.
        if (joiner is not null)
        {
            Version version = await joiner.CheckHostsAsync(stored, opening.Forces, cancellation).ConfigureAwait(false);
            options = options with { CompatVersion = version };
        }

        // Carry it out.
        if (StartRules.RaisesRevision(opening, data))
        {
            stored = new InPlaceRaise(directory, _log).Run(stored);
        }

        return Finish(kind, directory, directory.Continue(stored, opening.Forces), first, options);
    }

    /// <summary>Opens the data. If the database is damaged or missing, this first fetches a copy from another member.</summary>
    private async Task<(OpeningFacts, StoredState)> OpenOrRepairAsync(MemberDirectory directory, CancellationToken cancellation)
    {
        MemberOptions options = directory.Options;
        try
        {
            return Open(directory);
        }
        catch (DatabaseLostException lost)
        {
            _log.Warn("the database is lost; asking the other members for theirs", ("path", options.DatabasePath),
                ("error", lost.Message));
            string remedy = StartErrors.RemedyForLostData(options);
            try
            {
                var repair = new DatabaseRepair(options, transport, _log, options.Record.Lineage);
                if (!await repair.HealAsync(directory.Snapshots, cancellation).ConfigureAwait(false))
                {
                    throw new BootstrapException($"{lost.Message}; no other member sent its database; {remedy}", lost);
                }

                if (Forces)
                {
                    _log.Warn("ignoring --force-new-cluster, because another member runs and has sent its database",
                        ("remedy", "remove the flag. If the cluster has lost its quorum for good, see `etcdutl recover --help`"));
                }

                _isRepaired = true;
                return Open(directory);
            }
            catch (Exception error) when (error is StorageException or FormatException or DatabaseLostException)
            {
                throw new BootstrapException($"{lost.Message}; {error.Message}; {remedy}", error);
            }
        }
    }

    private (OpeningFacts, StoredState) Open(MemberDirectory directory)
    {
        // A flag that this start does not obey is spent at once. If the start ended early, the next one would obey it otherwise.
        bool forces = Forces;
        if (_settings.ForceNewCluster && !forces)
        {
            directory.RecordWhetherFlagIsSet();
        }

        var fences = new Fences(directory.Options, _log);
        CheckFence();

        // A forced recovery writes the file anew. Until then it may hold a fence, which a repair would lift.
        if (!forces)
        {
            fences.RepairHistory();
        }

        // While this start waited for the database's lock, its holder may have left a fence, as an interrupted recovery does.
        StoredState stored = directory.Open();
        return (CheckFence(), stored);

        OpeningFacts CheckFence()
        {
            var opening = new OpeningFacts { Forces = forces, IsFenced = fences.ForbidStart };
            if (!StartRules.MayOpen(opening))
            {
                throw Refusals.DescribeFence();
            }

            return opening;
        }
    }

    private async Task RefuseIfPeerRunsAsync(MemberOptions options, StoredState stored, CancellationToken cancellation)
    {
        var peers = new SilentPeersCheck(options, transport, stored);
        if (await peers.AreSilentAsync(cancellation).ConfigureAwait(false))
        {
            return;
        }

        if (await peers.HasPeerGoneOnAsync(cancellation).ConfigureAwait(false))
        {
            options.Record.RecordPeerWentOn();
        }

        throw Refusals.DescribeSpentFlag();
    }

    /// <param name="first">The cluster of a first start; otherwise null.</param>
    private MemberParts Finish(StartKind kind, MemberDirectory directory, BootstrapResult data, RemoteCluster? first,
        MemberOptions options)
    {
        BootstrapResult start = kind switch
        {
            StartKind.Found => data.Found(first!),
            StartKind.Enrol or StartKind.JoinExisting => data.Join(first!),
            _ => data,
        };
        var local = new MemberContext(start.Id, options, start.Cluster, start.Lineage, _log)
        {
            Transport = transport,
            StartKind = kind,
            AwaitsAdmission = joiner is { IsColdStart: true },
        };
        MemberParts parts = MemberFactory.CreateParts(local, start);
        directory.HandOver();
        return parts;
    }
}
