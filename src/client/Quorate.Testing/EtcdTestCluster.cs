using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Client.Connections;
using Quorate.Protocol.Verdicts;
using Quorate.Server.Hosting;

namespace Quorate.Testing;

/// <summary>
/// A cluster of real members inside the process of a test. Every test can have its own cluster. Disposing it deletes its data. To
/// be fast, the members do not flush their data to the disk.
/// </summary>
public sealed class EtcdTestCluster : IAsyncDisposable
{
    private static readonly TimeSpan s_callTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan s_pause = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The longest time to wait for the renewal of a lease. A limit is needed because the lease's client may be unable to reach
    /// any running member.
    /// </summary>
    private static readonly TimeSpan s_longestRenewal = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The longest time to wait for sessions that are opening, for the same reason. Once it has passed, that call of
    /// <see cref="AdvanceAsync"/> no longer waits for any.
    /// </summary>
    private static readonly TimeSpan s_longestOpening = TimeSpan.FromSeconds(10);

    /// <summary>The longest time to wait for a start. The test's options or changes of members may rule out a majority.</summary>
    private static readonly TimeSpan s_longestStart = TimeSpan.FromMinutes(2);

    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-").FullName;
    private readonly AdvanceableClock _time = new();
    private readonly RestartableMember[] _members;
    private readonly string[] _endpoints;
    private readonly List<EtcdClient> _clients = [];
    private int _isDisposed;

    private EtcdTestCluster(int members, ILoggerFactory? loggers, Action<EtcdServerOptions>? configure)
    {
        _endpoints = new string[members];
        string[] peers = OperatingSystem.IsWindows() ? FreeLoopbackUrls(members)
            : [.. Enumerable.Range(0, members).Select(index => $"unix://{Path.Combine(_directory, $"peer{index}")}")];
        EtcdServerOptions[] each = [.. peers.Select((peer, index) =>
        {
            var options = new EtcdServerOptions
            {
                Name = $"member{index}",
                DataDirectory = Path.Combine(_directory, $"member{index}"),
                ListenClientUrls = ["http://127.0.0.1:0"],
                ListenPeerUrls = [peer],
                HeartbeatInterval = TimeSpan.FromMilliseconds(20),
                ElectionTimeout = TimeSpan.FromMilliseconds(200),
                LeaseTime = _time,
                Flags = { ["unsafe-no-fsync"] = "true", ["bcrypt-cost"] = "4" },
            };
            if (loggers is not null)
            {
                options.LoggerFactory = loggers;
            }

            configure?.Invoke(options);
            return options;
        })];
        string all = string.Join(',', each.Select(options =>
            $"{options.Name}={string.Join($",{options.Name}=", options.ListenPeerUrls!)}"));
        Array.ForEach(each, options => options.InitialCluster ??= all);
        _members = Array.ConvertAll(each, options => new RestartableMember(options));
    }

    /// <summary>A client for all members. It is thread-safe, and is disposed with the cluster.</summary>
    public EtcdClient Client { get; private set; } = null!;

    /// <summary>The client URLs of all members, including those that are stopped.</summary>
    public IReadOnlyList<string> Endpoints => _endpoints;

    /// <summary>The clock for the time limit of a start.</summary>
    private TimeProvider StartTime { get; init; } = TimeProvider.System;

    private bool HasMajority => _members.HasMajority(member => member.Serving is not null);

    /// <summary>Starts a cluster. When the method returns, the cluster accepts requests.</summary>
    /// <param name="members">The number of members.</param>
    /// <param name="loggers">The loggers for the members; null to log nothing.</param>
    /// <param name="configure">Changes the options of each member.</param>
    /// <exception cref="TimeoutException">The members do not serve after two minutes.</exception>
    public static Task<EtcdTestCluster> StartAsync(int members = 1, ILoggerFactory? loggers = null,
        Action<EtcdServerOptions>? configure = null) => StartAsync(members, loggers, configure, TimeProvider.System);

    internal static async Task<EtcdTestCluster> StartAsync(int members, ILoggerFactory? loggers,
        Action<EtcdServerOptions>? configure, TimeProvider startTime)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(members, 1);
        var cluster = new EtcdTestCluster(members, loggers, configure) { StartTime = startTime };
        try
        {
            await cluster.StartAsync([.. Enumerable.Range(0, members)]).ConfigureAwait(false);
            cluster.Client = cluster.Connect();
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Creates another client for all members, for example one with a user. It is disposed with the cluster.</summary>
    /// <param name="configure">Changes the options of the client.</param>
    public EtcdClient Connect(Func<EtcdClientOptions, EtcdClientOptions>? configure = null)
    {
        // The members never change, so a test that gives a client fewer endpoints wants it to fail when those are stopped.
        var options = new EtcdClientOptions
        {
            Endpoints = _endpoints,
            CallTimeout = s_callTimeout,
            TimeProvider = _time,
            FollowsMembers = false,
        };
        options = configure?.Invoke(options) ?? options;
        var client = new EtcdClient(options with { IsKnownOutage = () => !HasMajority || AreStopped(options.Endpoints) });
        lock (_clients)
        {
            _clients.Add(client);
        }

        return client;
    }

    /// <summary>Stops a member. <see cref="StartAsync(int)"/> starts it again with the same data.</summary>
    /// <param name="member">The index of the member, from 0.</param>
    public Task StopAsync(int member) => _members[member].StopAsync();

    /// <summary>
    /// Starts a stopped member at the same URL. If a majority of the members is then started, they all accept requests when the
    /// method returns. Without a majority, it returns as soon as the member has its port, and the member waits for the others.
    /// </summary>
    /// <param name="member">The index of the member, from 0.</param>
    /// <exception cref="TimeoutException">A majority is started, but does not serve after two minutes.</exception>
    public Task StartAsync(int member) => StartAsync([member]);

    /// <summary>
    /// Advances the time for leases, without waiting. The sessions of clients from this cluster are renewed as often as they
    /// would be in that time. Leases that nobody renews have expired when the method returns. While no majority of the members is
    /// running, sessions are lost and no lease expires, as in a real outage.
    /// </summary>
    public async Task AdvanceAsync(TimeSpan time)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(time, TimeSpan.Zero);
        if (!HasMajority)
        {
            _time.Advance(time);
            return;
        }

        // Wait for a leader, whose lease manager is the primary one. A new leader gives every lease its full time to live again,
        // so time that passed during an election would not count.
        await WaitAsync(() => _members.Any(member => member.Server?.ExpiresLeases == true), s_callTimeout)
            .ConfigureAwait(false);
        for (bool waitsForOpening = true; time > TimeSpan.Zero;)
        {
            if (!waitsForOpening || !await WaitAsync(() => _time.TryRunUnheld(Step), s_longestOpening).ConfigureAwait(false))
            {
                waitsForOpening = false;
                Step();
            }

            await WaitAsync(() => Clients().All(client => client.Connection.Leases.UntilRenewal > TimeSpan.Zero),
                s_longestRenewal).ConfigureAwait(false);
        }

        // The leader revokes expired leases with a short delay, so wait for that. The members are inspected directly, because a
        // call through a client would need a user if authentication is on.
        if (!await WaitAsync(() => _members.All(member => member.Server?.HasExpiredLease != true), s_callTimeout)
            .ConfigureAwait(false))
        {
            throw new TimeoutException("the cluster does not revoke its expired leases");
        }

        // A lease ends a moment before its keys do, so wait until its revocation has been applied completely.
        foreach (EtcdServer leader in _members.Select(member => member.Server).OfType<EtcdServer>()
            .Where(server => server.IsLeader))
        {
            ulong committed = leader.CommittedIndex;
            await WaitAsync(() => leader.AppliedIndex >= committed, s_callTimeout).ConfigureAwait(false);
        }

        // Advances only to the next renewal of a lease, so that the member can answer it before the time goes further.
        void Step()
        {
            TimeSpan step = Clients().Select(client => client.Connection.Leases.UntilRenewal).Append(time).Min();
            step = step > s_pause ? step : s_pause;
            step = step < time ? step : time;
            _time.Advance(step);
            time -= step;
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
        {
            return;
        }

        foreach (EtcdClient client in Clients())
        {
            await client.DisposeAsync().ConfigureAwait(false);
        }

        await Task.WhenAll(_members.Select(member => member.StopAsync())).ConfigureAwait(false);
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>
    /// Finds free TCP ports for the peer URLs on Windows, where Unix sockets are not always available. Port 0 cannot be used,
    /// because members must know each other's ports before they start.
    /// </summary>
    private static string[] FreeLoopbackUrls(int count)
    {
        TcpListener[] listeners = [.. Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0))];
        try
        {
            Array.ForEach(listeners, listener => listener.Start());
            return Array.ConvertAll(listeners, listener => $"http://{listener.LocalEndpoint}");
        }
        finally
        {
            Array.ForEach(listeners, listener => listener.Dispose());
        }
    }

    /// <summary>Waits until a condition is true, and returns false if a limit in real time passes first.</summary>
    private static async Task<bool> WaitAsync(Func<bool> isDone, TimeSpan limit)
    {
        for (long start = TimeProvider.System.GetTimestamp(); !isDone(); await Task.Delay(1).ConfigureAwait(false))
        {
            if (TimeProvider.System.GetElapsedTime(start) >= limit)
            {
                return false;
            }
        }

        return true;
    }

    private async Task StartAsync(int[] members)
    {
        Task starting = StartWithoutLimitAsync(members);
        await starting.WaitAsync(s_longestStart, StartTime).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!starting.IsCompleted)
        {
            DuplexCalls.Abandon(starting);
            throw new TimeoutException("the members of the test cluster do not begin to serve; their loggers get the reason");
        }

        await starting.ConfigureAwait(false);
    }

    private async Task StartWithoutLimitAsync(int[] members)
    {
        ObjectDisposedException.ThrowIf(_isDisposed != 0, this);
        (Task<string> Url, Task Serving)[] starts = Array.ConvertAll(members, member => _members[member].Start());
        foreach ((int member, (Task<string> url, _)) in members.Zip(starts))
        {
            _endpoints[member] = await url.ConfigureAwait(false);
        }

        IEnumerable<Task> own = starts.Select(start => start.Serving);
        IEnumerable<Task> awaited = HasMajority ? own.Union(_members.Select(member => member.Serving).OfType<Task>())
            : own.Where(serving => serving.IsCompleted);

        // The first failure ends the wait, because the other members may wait for the one that has failed.
        await foreach (Task serving in Task.WhenEach(awaited).ConfigureAwait(false))
        {
            await serving.ConfigureAwait(false);
        }
    }

    private bool AreStopped(IReadOnlyList<string> endpoints) =>
        endpoints.Count > 0 && !endpoints.Except(_endpoints.Where((_, index) => _members[index].Serving is null)).Any();

    private EtcdClient[] Clients()
    {
        lock (_clients)
        {
            return [.. _clients];
        }
    }
}
