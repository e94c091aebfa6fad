using Quorate.Mvcc.Backing;
using Quorate.Replication.Context;
using Quorate.Replication.Joining;
using Quorate.Replication.Lifecycle;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Running;
using Quorate.Replication.Starting;
using Quorate.Storage;
using Quorate.Storage.Wal;

namespace Quorate.Replication.Restarting;

/// <summary>
/// One start of a member, as a sequence: open the directory, ask the hosts, let <see cref="StartRules"/> decide, and carry that
/// out. Only the last step founds, forces or joins. The rules are also consulted before the earlier steps, so that a refused
/// member repairs nothing and asks nobody.
/// </summary>
/// <param name="joiner">Null without --join.</param>
internal sealed class MemberStart(MemberOptions given, IPeerTransport transport, Joiner? joiner = null)
{
    private readonly MemberOptions _settings = joiner?.Options ?? given;
    private readonly MemberLogger _log = new(given.Log);

    /// <summary>What is known apart from the stored data and the hosts. It outlasts a second opening of the directory.</summary>
    private StartFacts _facts;

    /// <inheritdoc cref="StartFacts.IsRetry"/>
    public bool IsRetry { get; init; }

    /// <summary>Receives the peer URLs that the stored data has for this member, and may refuse the start by throwing.</summary>
    public Action<IReadOnlyList<string>>? CheckPeerUrls { get; init; }

    /// <summary>Called when the member exists, before its transport starts.</summary>
    public Action<Member>? Identified { get; init; }

    /// <summary>Returns the member, which serves clients when <see cref="Member.Ready"/> completes.</summary>
    /// <exception cref="BootstrapException">The member cannot start.</exception>
    /// <exception cref="DataAppearedException">The start must be repeated.</exception>
    public async Task<Member> RunAsync(CancellationToken cancellation)
    {
        if (joiner is not null)
        {
            SpareLearnerData.In(_settings).FinishDiscarding();
        }

        _facts = new StartFacts
        {
            JoinsExisting = _settings.JoinsExisting,
            HasForceFlag = _settings.ForceNewCluster,
            IsRetry = IsRetry,
            HasLog = joiner is not { BeganEmpty: true } && WriteAheadLog.Exists(_settings.Files, _settings.LogDirectory),
        };
        Task<MemberParts> creating = _facts.HasLog ? StartFromLogAsync(cancellation) : StartEmptyAsync(cancellation);
        var member = new Member(await creating.ConfigureAwait(false));
        joiner?.Attach(member);
        Identified?.Invoke(member);
        member.Start();
        joiner?.Follow(member);
        return member;
    }

    private async Task<MemberParts> StartEmptyAsync(CancellationToken cancellation)
    {
        // With --join, the hosts come first: a disk may still be mounted, so the directory stays untouched during that wait.
        JoinResult? joined = joiner is null ? null : await joiner.WaitForClusterAsync(cancellation).ConfigureAwait(false);
        Version version = joined?.Version ?? _settings.CompatVersion;
        MemberOptions options = MemberFactory.Equip(_settings with { CompatVersion = version });
        using var directory = new MemberDirectory(options, _log, cancellation);
        directory.Prepare(hasLog: false);
        var checks = new FirstStartChecks(options, transport, _log);
        RemoteCluster cluster = joined?.Cluster ?? await checks.ChooseClusterAsync(cancellation).ConfigureAwait(false);

        StartKind kind = Decide(_facts with { IsEnrolled = joined is { IsEnrolled: true } }, stored: null);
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
        // Open the directory.
        MemberOptions options = directory.Options;
        directory.Prepare(hasLog: true);
        StoredState stored = await OpenOrRepairAsync(directory, cancellation).ConfigureAwait(false);
        StartFacts facts = stored.AddTo(_facts);
        bool mayForce = Decide(facts, stored) == StartKind.Force;
        CheckPeerUrls?.Invoke(stored.Applied.Members.GetValueOrDefault(stored.Id)?.PeerUrls ?? []);

        // Ask the hosts.
        RemoteCluster? first = null;
        if (mayForce && facts is { IsFlagSpent: true, IsAlone: false })
        {
            facts = facts with { IsPeerRunning = await IsPeerRunningAsync(stored, cancellation).ConfigureAwait(false) };
            if (facts.IsPeerRunning && await HasPeerGoneOnAsync(stored, cancellation).ConfigureAwait(false))
            {
                options.Record.RecordPeerWentOn();
            }
        }
        else if (!mayForce && stored.IsUnfinished)
        {
            first = await new FirstStartResumer(options, _log, new FirstStartChecks(options, transport, _log))
                .FindClusterAsync(stored, cancellation).ConfigureAwait(false);
        }

        // Decide. The hosts of --join can only forbid what was decided, which they need to know.
        StartKind kind = Decide(facts with { CanFinishFirstStart = first is not null }, stored);
        bool forces = kind == StartKind.Force;
        if (joiner is not null)
        {
            Version version = await joiner.CheckHostsAsync(stored, forces, cancellation).ConfigureAwait(false);
            options = options with { CompatVersion = version };
        }

        // Carry it out.
        return Finish(kind, directory, directory.Continue(stored, forces), first, options);
    }

    /// <summary>Opens the data. If the database is damaged or missing, this first fetches a copy from another member.</summary>
    private async Task<StoredState> OpenOrRepairAsync(MemberDirectory directory, CancellationToken cancellation)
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

                if (_facts.ObeysForceFlag)
                {
                    _log.Warn("ignoring --force-new-cluster, because another member runs and has sent its database",
                        ("remedy", "remove the flag. If the cluster has lost its quorum for good, see `etcdutl recover --help`"));
                }

                _facts = _facts with { IsRepaired = true };
                return Open(directory);
            }
            catch (Exception error) when (error is StorageException or FormatException or DatabaseLostException)
            {
                throw new BootstrapException($"{lost.Message}; {error.Message}; {remedy}", error);
            }
        }
    }

    private StoredState Open(MemberDirectory directory)
    {
        // A flag that this start does not obey is spent at once. If the start ended early, the next one would obey it otherwise.
        if (_facts is { HasForceFlag: true, ObeysForceFlag: false })
        {
            directory.RecordForceFlag();
        }

        var fences = new Fences(directory.Options, _log);
        _facts = _facts with { IsFenced = fences.ForbidStart };
        if (Decide(_facts, stored: null) != StartKind.Force)
        {
            fences.RepairHistory();
        }

        return directory.Open();
    }

    /// <summary>
    /// A member listens at its peer port before it looks for the others. So if both members of a pair start with a forgotten
    /// flag, the later one finds the earlier one, and they cannot both force.
    /// </summary>
    private async Task<bool> IsPeerRunningAsync(StoredState stored, CancellationToken cancellation)
    {
        bool[] listens = await Task.WhenAll(UrlsOfPeers(stored).Select(url => transport.IsListeningAsync(url, cancellation)))
            .ConfigureAwait(false);
        return listens.Contains(true);
    }

    /// <summary>
    /// Whether a peer answers that it runs without this member: it has dropped it, or was recovered or restored since. A peer
    /// that hangs proves nothing, just as one that is down. It may have been forced, but must not block a failover for good.
    /// </summary>
    private async Task<bool> HasPeerGoneOnAsync(StoredState stored, CancellationToken cancellation)
    {
        ulong clusterId = stored.Applied.ClusterId;
        bool Proves(RemoteCluster told) => told.HasDropped(clusterId, stored.Id)
            || (told.Lineage is { IsRebuilt: true } && !told.IsOf(clusterId, stored.Lineage));

        return await transport.AskAsync([.. UrlsOfPeers(stored)], cancellation, accepts: Proves).ConfigureAwait(false)
            is not null;
    }

    private IEnumerable<string> UrlsOfPeers(StoredState stored) => stored.Recovery.UrlsOfPeers.Except(_settings.PeerUrls);

    /// <summary>Returns the decision, or throws it if it is a refusal.</summary>
    private StartKind Decide(StartFacts facts, StoredState? stored)
    {
        StartKind kind = StartRules.Decide(facts);
        if (new StartRefusals(_settings, _log).Find(kind, stored) is { } refusal)
        {
            throw refusal;
        }

        return kind;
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
