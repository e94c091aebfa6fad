using Quorate.Protocol;
using Quorate.Replication.Context;
using Quorate.Replication.Membership;
using Quorate.Replication.Peers;
using Quorate.Replication.Start.Bootstrap;

namespace Quorate.Replication.Start.Joining;

/// <summary>
/// Founds a cluster at an operator's request, and tells others whether this member could found one with them. A request is
/// carried out only when <see cref="ClusterWait"/> has just found no cluster, so a member cannot both join and found.
/// </summary>
internal sealed class Founder(JoinSettings settings, MemberOptions options, IJoinNetwork network, IPeerTransport transport,
    MemberLogger log)
{
    public const string IsStarting = "is starting, or already has data";

    private readonly string _run = NewToken(options.Random);
    private readonly Lock _gate = new();
    private volatile string? _obstacle = "is reading its data directory";
    private volatile EmptyDirectoryWatcher? _directory;
    private volatile JoinWaitException? _stuck;
    private bool _takesRequests;
    private (int Size, TaskCompletionSource<int> Voters)? _request;

    /// <summary>The empty directory of a member that waits. While it is null, the member reports that it may have data.</summary>
    public EmptyDirectoryWatcher? Directory
    {
        set => _directory = value;
    }

    /// <summary>Why the member's wait makes no progress; null if it does.</summary>
    public JoinWaitException? Stuck
    {
        get => _stuck;
        set => _stuck = value;
    }

    /// <summary>
    /// Describes this member to whoever wants to found a cluster with it, including any obstacle to that, such as existing data.
    /// Any thread may call it.
    /// </summary>
    public WaitingMember Describe() => new(options.Name, _run, settings.Urls, settings.StaysLearner,
        _directory is { HasData: true } ? "has data now; restart it unless it starts by itself" : _obstacle ?? FindCallers())
    {
        PeerUrls = options.PeerUrls,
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
                return Task.FromException<int>(FoundingCheck.NotYet($"{options.Name} {reason}"));
            }

            _request = (size, new(options.HasThreads ? TaskCreationOptions.RunContinuationsAsynchronously : default));
            return _request.Value.Voters.Task;
        }
    }

    /// <summary>
    /// Handles a pending request to found a cluster. If there is one and all checks pass, it returns the new cluster, of which
    /// this member must start as the only member. Otherwise it returns null.
    /// </summary>
    public async Task<RemoteCluster?> TryFoundAsync(CancellationToken cancellation)
    {
        (int Size, TaskCompletionSource<int> Voters) request;
        lock (_gate)
        {
            if (_request is null)
            {
                return null;
            }

            request = _request.Value;
            _request = null;
            _obstacle = "is initializing a cluster";
            _takesRequests = false;
        }

        try
        {
            if (FindCallers() is { } obstacle)
            {
                throw FoundingCheck.NotYet($"{options.Name} {obstacle}");
            }

            int hosts = await FoundingCheck.CheckAsync(Describe(), request.Size, network, transport, cancellation)
                .ConfigureAwait(false);
            int voters = settings.Voters > 0 ? Math.Min(hosts, settings.Voters) : hosts;
            _directory!.Check();
            log.Info("initializing a new cluster, because all members of --join are empty", ("voters", voters));
            request.Voters.SetResult(voters);

            // The ids of the member and the cluster are derived from the token, so a random token gives each founding new ids.
            return new InitialCluster([(options.Name, options.PeerUrls)]).ToCluster(NewToken(options.Random));
        }
        catch (EtcdException refusal)
        {
            TakeRequests();
            request.Voters.SetException(refusal);
            return null;
        }
        catch
        {
            request.Voters.TrySetException(FoundingCheck.NotYet($"{options.Name} is stopping"));
            throw;
        }
    }

    public void TakeRequests()
    {
        lock (_gate)
        {
            _obstacle = null;
            _takesRequests = true;
        }
    }

    /// <summary>
    /// Sets what prevents this member from founding a cluster. A pending request is refused now, so that it is not carried out at
    /// some later time when the operator no longer expects it.
    /// </summary>
    public void RefuseRequests(string obstacle)
    {
        TaskCompletionSource<int>? refused;
        lock (_gate)
        {
            _obstacle = obstacle;
            _takesRequests = false;
            refused = _request?.Voters;
            _request = null;
        }

        refused?.SetException(FoundingCheck.NotYet($"{options.Name} {obstacle}"));
    }

    /// <inheritdoc cref="IWaitingPorts.WaitAsync"/>
    public Task AnswerProbesAsync(bool isSpare) => settings.Ports?.WaitAsync(this, isSpare) ?? Task.CompletedTask;

    public string? FindOtherData() => new NearbyData(options).FindRefusal()?.Explanation
        ?? (options.FencesSiblings ? new SiblingDirectoryGuard(options).DescribeData() : null);

    public string? FindCallers() => network.CalledIds.Count > 0 ? "is called by the members of a cluster" : null;

    private static string NewToken(Random random) => $"{random.NextInt64():x16}{random.NextInt64():x16}";
}
