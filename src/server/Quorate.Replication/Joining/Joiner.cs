using System.Text;
using Quorate.Diagnostics.Supervision;
using Quorate.Protocol;
using Quorate.Raft.Verification;
using Quorate.Replication.Context;
using Quorate.Replication.Lifecycle;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Starting;
using Quorate.Storage.Files;
using Member = Quorate.Replication.Running.Member;

namespace Quorate.Replication.Joining;

/// <summary>
/// Asks the hosts of --join for one start of a member: whether it may run on its data, or else which cluster it joins as a
/// learner or founds at an operator's request. It uses no clock, disk or socket except through its arguments, so the simulator
/// can run it.
/// </summary>
internal sealed class Joiner(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport)
{
    private const string IsStarting = "is starting, or already has data";

    private readonly MemberOptions _options = options with
    {
        JoinChecksum = Crc32C.Update(0, Encoding.UTF8.GetBytes(string.Join(',', settings.Urls))),
        InitialCluster = [],
        JoinsExisting = false,
        StaysLearner = settings.StaysLearner,
        WantedVoters = settings.Voters,
    };

    private readonly ClusterFinder _finder = new(network, transport);
    private readonly MemberLogger _log = new(options.Log);
    private readonly string _run = NewToken(options.Random);
    private readonly Lock _gate = new();
    private volatile string? _obstacle = "is reading its data directory";
    private volatile EmptyDirectoryWatcher? _directory;
    private volatile JoinWaitException? _stuck;
    private bool _takesRequests;
    private (int Size, TaskCompletionSource<int> Voters)? _request;

    /// <summary>
    /// The member id whose data the previous start in this process has discarded, and which must not be taken again; 0 for none.
    /// </summary>
    public ulong SpentId { get; init; }

    /// <summary>
    /// After <see cref="Follow"/>, this completes when the cluster lists the member with its current peer URLs
    /// and its intended role, or when the member has ended.
    /// </summary>
    public Task Settled { get; private set; } = Task.CompletedTask;

    /// <summary>The member's settings, with those of --join in place of --initial-cluster.</summary>
    public MemberOptions Options => _options;

    /// <summary>Whether the directory had no log when the start began. One that has appeared since may be incomplete.</summary>
    public bool BeganEmpty => settings.EmptyDirectoryWatcher is not null;

    /// <inheritdoc cref="RivalClusterGuard.IsColdStart"/>
    public bool IsColdStart => Guard.IsColdStart;

    private RivalClusterGuard Guard => field ??= new RivalClusterGuard(settings, _options, network, transport);

    /// <summary>
    /// For a member without data, waits until a cluster lists it, or an operator asks it to found one. Throws a
    /// <see cref="BootstrapException"/> if waiting cannot help, and a <see cref="DataAppearedException"/> if the start must be
    /// repeated. Until the member has started, the peer port must answer no request.
    /// </summary>
    public async Task<JoinResult> WaitForClusterAsync(CancellationToken cancellation)
    {
        await AnswerProbesAsync(isSpare: false).ConfigureAwait(false);
        EmptyDirectoryWatcher directory = settings.EmptyDirectoryWatcher
            ?? new EmptyDirectoryWatcher(_options.Files, _options.DataDirectory, _options.LogDirectory, _options.Time);
        directory.CheckLeftovers(new DatabaseOpener(_options, _log, cancellation).CheckEmpty);
        _directory = directory;
        JoinResult start = await WaitForIdAsync(cancellation).ConfigureAwait(false);
        _directory = null;
        RecordVersion(start.Version);
        return start;
    }

    /// <summary>
    /// For a member with data, throws if another cluster or a running copy of the member forbids its start. Returns the etcd
    /// version that it must behave like. The log is still unchanged, so a refused member can return to its cluster.
    /// </summary>
    public async Task<Version> CheckHostsAsync(StoredState stored, bool forces, CancellationToken cancellation)
    {
        _obstacle = IsStarting;
        HostState[] others = await Guard.CheckStartAsync(stored, forces, cancellation).ConfigureAwait(false);
        Version version = await PrepareRestartAsync(stored.Id, stored.Applied, others, cancellation).ConfigureAwait(false);
        if (stored.Applied.Members.GetValueOrDefault(stored.Id) is not { IsLearner: false })
        {
            // A learner may have much to copy, so probes and the service manager must not wait until it has caught up.
            await AnswerProbesAsync(IsSpare(_options, stored.Id)).ConfigureAwait(false);
        }

        return version;
    }

    /// <summary>Must be called before the member starts.</summary>
    public void Attach(Member member) => member.WhenReplaced(() => Guard.RememberRivalsAsync(member));

    /// <summary>Begins what --join does for a member that has started.</summary>
    public void Follow(Member member)
    {
        if (member.IsLearner)
        {
            _obstacle = "already has data, and serves clients once it has caught up";
        }

        Supervisor tasks = member.Options.Supervisor;
        Task admitted =
            IsColdStart ? tasks.RunAsync("admission", () => Guard.AdmitAsync(member), member.Ending) : Task.CompletedTask;
        Settled = new PostJoinReconciler(settings, member, network, transport, admitted).RunAsync();
        tasks.Run("join-checks", new JoinHostMonitor(settings, member, network, transport, Guard).RunAsync, member.Ending);
    }

    /// <summary>
    /// Whether a member joined as a spare, and has not finished joining. The file <c>member/spare</c> holds its id until
    /// <see cref="PostJoinReconciler"/> sees it in its intended role.
    /// </summary>
    public static bool IsSpare(MemberOptions member, ulong id) => member.CanBeSpare && SpareLearnerData.In(member).IsOf(id);

    /// <summary>Whether a member's failure shows that an earlier member with its id had data which it lacks.</summary>
    internal static bool ShowsSpentId(Exception? failure) =>
        failure is RaftFatalException { LogLacksEntries: true } or BootstrapException { HasRunBefore: true };

    /// <summary>
    /// Describes this member to whoever wants to found a cluster with it, including any obstacle to that, such as existing data.
    /// Any thread may call it.
    /// </summary>
    public WaitingMember Describe() => new(_options.Name, _run, settings.Urls, settings.StaysLearner,
        _directory is { HasData: true } ? "has data now; restart it unless it starts by itself" : _obstacle ?? FindCallers())
    {
        PeerUrls = _options.PeerUrls,
        MayHaveData = _directory is not { HasData: false },
        Problem = _stuck?.Explanation,
        OtherData = FindOtherData(),
    };

    /// <summary>
    /// Makes this member found a cluster. Returns how many voters it will have when the other members of --join have joined.
    /// Throws an <see cref="EtcdException"/> if it refuses, which is transient if a later request may succeed.
    /// </summary>
    /// <param name="run">
    /// The random token that <see cref="Describe"/> has returned. It changes with each restart, so a delayed request for an
    /// earlier process is refused.
    /// </param>
    /// <param name="size">The number of members at the URLs of --join; 0 for one at each URL.</param>
    public Task<int> FoundAsync(string run, int size)
    {
        lock (_gate)
        {
            if (run != _run || !_takesRequests || _request is not null)
            {
                string reason = run != _run ? "has restarted since the request was made" : _obstacle ?? "has another request";
                return Task.FromException<int>(FoundingCheck.NotYet($"{_options.Name} {reason}"));
            }

            _request = (size, new(_options.HasThreads ? TaskCreationOptions.RunContinuationsAsynchronously : default));
            return _request.Value.Voters.Task;
        }
    }

    private static string NewToken(Random random) => $"{random.NextInt64():x16}{random.NextInt64():x16}";

    private Task AnswerProbesAsync(bool isSpare) => settings.Ports?.WaitAsync(this, isSpare) ?? Task.CompletedTask;

    private void RecordVersion(Version version) =>
        _options.Record.Joined.Write(version.ToString(2), $"{_options.Random.NextInt64():x16}");

    private string? FindOtherData() => _options.FencesSiblings ? new SiblingDirectoryGuard(_options).DescribeData() : null;

    private string? FindCallers() => network.CalledIds.Count > 0 ? "is called by the members of a cluster" : null;

    private async Task<JoinResult> WaitForIdAsync(CancellationToken cancellation)
    {
        var registration =
            new LearnerRegistration(settings, _options, network, transport, _finder, _directory!, _log) { SpentId = SpentId };
        JoinResult? start = null;
        _log.Info("this member has no data; looking for its cluster", ("join", settings.Urls));
        SetState(obstacle: null, takesRequests: true);
        var loop = new JoinRetryLoop(_options, _log) { Stuck = wait => _stuck = wait };
        try
        {
            await loop.RunAsync(async () =>
                (start = await StepAsync(registration, cancellation).ConfigureAwait(false)) is not null,
                cancellation).ConfigureAwait(false);
            return start!;
        }
        catch (DataAppearedException appeared)
        {
            SetState(IsStarting, takesRequests: false);
            await loop.RunAsync(() => CheckCompleteAsync(appeared, cancellation), cancellation).ConfigureAwait(false);
            throw;
        }
        finally
        {
            SetState(start is null ? "is stopping" : IsStarting, takesRequests: false);
        }
    }

    /// <summary>Returns true, which ends the wait, if the files that have appeared are complete or gone.</summary>
    private async Task<bool> CheckCompleteAsync(DataAppearedException appeared, CancellationToken cancellation)
    {
        if (await _directory!.IsCompleteOrGoneAsync(cancellation).ConfigureAwait(false))
        {
            return true;
        }

        throw JoinWaitException.ForOperator(appeared.Message,
            $"the files in {_options.DataDirectory} or {_options.LogDirectory} are unreadable, new or incomplete",
            "restart this member when its disks are mounted, any copy or restore has finished, and it owns the files");
    }

    private async Task<JoinResult?> StepAsync(LearnerRegistration registration, CancellationToken cancellation)
    {
        _directory!.Check();
        await registration.IdleAsync(cancellation).ConfigureAwait(false);
        (List<MemberListing> answers, List<EndpointResult<MemberListing>> failures) =
            await _finder.AskAllAsync(settings.Urls, cancellation).ConfigureAwait(false);
        if (answers.Count == 0)
        {
            answers = await _finder.AskLastListedAsync(settings.Urls, cancellation).ConfigureAwait(false);
        }

        bool hasCluster = answers.Count > 0 || failures.Exists(each => each.Error is JoinFlagException { NeedsLogin: true });

        // A voter that has lost its disk stays reachable while there is no quorum, so that status can ask why it is missing.
        bool isMissed = _stuck is { MayLackQuorum: true }
            && answers.Exists(answer => answer.Members.Any(each => !each.IsLearner && each.IsAtAnyOf(_options.PeerUrls)));
        await AnswerProbesAsync(_options.CanBeSpare && hasCluster && !isMissed).ConfigureAwait(false);
        if (answers.Count > 0)
        {
            SetState($"is joining cluster {answers[0].ClusterId:x}", takesRequests: false);
            await _finder.CheckOneClusterAsync(answers, cancellation).ConfigureAwait(false);
            return await registration.StepAsync(answers, cancellation).ConfigureAwait(false);
        }

        if ((new MemberSettingsCheck(settings, _options, network).FindProblem(failures.Select(each => each.Endpoint), [])
            ?? MemberSettingsCheck.FindWrongFlag(failures)) is { } problem)
        {
            SetState($"cannot join: {problem.Explanation}", takesRequests: false);
            throw problem;
        }

        SetState(obstacle: null, takesRequests: true);
        if (await TryFoundAsync(cancellation).ConfigureAwait(false))
        {
            // The ids of the member and the cluster are derived from the token, so a random token gives each founding new ids.
            RemoteCluster founded = new InitialCluster([(_options.Name, _options.PeerUrls)]).ToCluster(NewToken(_options.Random));
            return new JoinResult(founded, _options.CompatVersion, StartKind.Found);
        }

        string remedy = FindCallers() is null
            ? "to initialize a new cluster, run `etcdctl cluster init`. If there is one already, "
            : "members of a cluster call this one, so ";
        throw new JoinWaitException("waiting for a cluster at the URLs of --join", string.Join("; ", failures),
            FindOtherData() ?? $"{remedy}check --join", mayLackQuorum: FindOtherData() is null);
    }

    /// <summary>
    /// Handles a pending request to found a cluster. Returns true if there is one and all checks pass, so that this member must
    /// start as the only member of a new cluster.
    /// </summary>
    private async Task<bool> TryFoundAsync(CancellationToken cancellation)
    {
        (int Size, TaskCompletionSource<int> Voters) request;
        lock (_gate)
        {
            if (_request is null)
            {
                return false;
            }

            request = _request.Value;
            _request = null;
            (_obstacle, _takesRequests) = ("is initializing a cluster", false);
        }

        try
        {
            if (FindCallers() is { } obstacle)
            {
                throw FoundingCheck.NotYet($"{_options.Name} {obstacle}");
            }

            int hosts = await FoundingCheck.CheckAsync(Describe(), request.Size, network, transport, cancellation)
                .ConfigureAwait(false);
            int voters = settings.Voters > 0 ? Math.Min(hosts, settings.Voters) : hosts;
            _directory!.Check();
            _log.Info("initializing a new cluster, because all members of --join are empty", ("voters", voters));
            request.Voters.SetResult(voters);
            return true;
        }
        catch (EtcdException refusal)
        {
            SetState(obstacle: null, takesRequests: true);
            request.Voters.SetException(refusal);
            return false;
        }
        catch
        {
            request.Voters.TrySetException(FoundingCheck.NotYet($"{_options.Name} is stopping"));
            throw;
        }
    }

    /// <summary>
    /// Sets what prevents this member from founding a cluster, and whether it accepts requests to found one. If it accepts none,
    /// a pending request is refused now, so that it is not carried out at some later time when the operator no longer expects it.
    /// </summary>
    private void SetState(string? obstacle, bool takesRequests)
    {
        TaskCompletionSource<int>? refused = null;
        lock (_gate)
        {
            (_obstacle, _takesRequests) = (obstacle, takesRequests);
            if (!takesRequests)
            {
                (refused, _request) = (_request?.Voters, null);
            }
        }

        refused?.SetException(FoundingCheck.NotYet($"{_options.Name} {obstacle}"));
    }

    /// <summary>
    /// Checks that a member with changed peer URLs is not a copy of a running one, and returns the etcd version that the member
    /// must behave like. It runs when the data directory is open, and before the member sends any Raft message.
    /// </summary>
    private async Task<Version> PrepareRestartAsync(ulong id, ClusterView cluster, HostState[] others,
        CancellationToken cancellation)
    {
        // Until the member has caught up, its database has no cluster version, or an older one than the cluster had when the
        // member joined. So the version at joining is kept in a file of its own.
        Version? joined = _options.Record.Joined.Read() is [string text, ..] ? EtcdVersion.ParseMinor(text) : null;
        Version? stored = cluster.Version is { Minor: >= 4 } decided ? decided : null;

        // Both the version in the database and the one recorded at joining are missing if the data directory was lost while the
        // log in --wal-dir survived. Then ask a running member.
        if (cluster.Members.Count <= 1 && (stored ?? joined) is null && others is [var other, ..]
            && other.Members.FirstOrDefault(each => each.IsAtAnyOf(other.PeerUrls)) is { } voter
            && await _finder.AskVersionAsync(voter, cancellation).ConfigureAwait(false) is { Minor: >= 4 } told)
        {
            RecordVersion(joined = told);
        }

        ClusterMember? own = cluster.Members.GetValueOrDefault(id);
        if (own is not null && !own.IsAtExactly(_options.PeerUrls))
        {
            await CheckNoCloneAsync(own, cluster.ClusterId, cancellation).ConfigureAwait(false);
        }

        Version? learned = own is { HasPublished: true } ? stored ?? joined : joined ?? stored;
        return settings.FollowsClusterVersion && learned is not null && learned < _options.CompatVersion ? learned
            : _options.CompatVersion;
    }

    /// <summary>
    /// Throws if another running process answers with this member's id. A data directory that is started at a new address may be
    /// a copy, and two processes with the same id could vote twice in one term.
    /// </summary>
    private async Task CheckNoCloneAsync(ClusterMember own, ulong clusterId, CancellationToken cancellation)
    {
        // Ask the cluster where the original is, because it may have changed its client URLs since the copy was made. Skip only
        // those client URLs of this process that the data directory does not list. The listed ones may lead to the original,
        // because a cloned host can advertise the same URLs.
        (List<MemberListing> answers, _) = await _finder.AskAllAsync(settings.Urls, cancellation,
            endpoint => !endpoint.IsAmong(_options.ClientUrls.Except(own.ClientUrls))).ConfigureAwait(false);
        IEnumerable<string> urls = answers.SelectMany(answer => answer.Members).Where(member => member.Id == own.Id)
            .SelectMany(member => member.ClientUrls).Union(own.ClientUrls).Except(settings.Urls);
        answers.AddRange((await _finder.AskAllAsync(urls, cancellation).ConfigureAwait(false)).Answers);
        if (answers.Exists(answer => answer.ClusterId == clusterId && answer.MemberId == own.Id))
        {
            throw new BootstrapException($"{_options.DataDirectory} is a copy of the data of {own.Label}, which is running")
            {
                Advice = "move the copy away, and start this member with an empty data directory and a --name of its own",
            };
        }
    }
}
