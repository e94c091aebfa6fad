using Microsoft.Extensions.Logging;
using Quorate.Client;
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
    /// The longest time to wait for the renewal of a lease. If all members are stopped, leases are not renewed.
    /// </summary>
    private static readonly TimeSpan s_longestRenewal = TimeSpan.FromSeconds(2);

    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-").FullName;
    private readonly ShiftedTime _time = new();
    private readonly EtcdServer?[] _servers;
    private readonly EtcdServerOptions[] _options;
    private readonly string[] _endpoints;
    private readonly List<EtcdClient> _clients = [];

    private EtcdTestCluster(int members, ILoggerFactory? loggers, Action<EtcdServerOptions>? configure)
    {
        _servers = new EtcdServer?[members];
        _endpoints = new string[members];
        string[] peers = [.. Enumerable.Range(0, members).Select(index => $"unix://{Path.Combine(_directory, $"peer{index}")}")];
        _options = [.. peers.Select((peer, index) =>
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
        string all = string.Join(',', _options.Select(options =>
            $"{options.Name}={string.Join($",{options.Name}=", options.ListenPeerUrls!)}"));
        Array.ForEach(_options, options => options.InitialCluster ??= all);
    }

    /// <summary>A client for all members. It is thread-safe, and is disposed with the cluster.</summary>
    public EtcdClient Client { get; private set; } = null!;

    /// <summary>The client URLs of all members, including those that are stopped.</summary>
    public IReadOnlyList<string> Endpoints => _endpoints;

    /// <summary>Starts a cluster. When the method returns, the cluster accepts requests.</summary>
    /// <param name="members">The number of members.</param>
    /// <param name="loggers">The loggers for the members; null to log nothing.</param>
    /// <param name="configure">Changes the options of each member.</param>
    public static async Task<EtcdTestCluster> StartAsync(int members = 1, ILoggerFactory? loggers = null,
        Action<EtcdServerOptions>? configure = null)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(members, 1);
        var cluster = new EtcdTestCluster(members, loggers, configure);
        try
        {
            // Most of a start is work for the processor, so each member starts on its own thread.
            await Task.WhenAll(Enumerable.Range(0, members).Select(member => Task.Run(() => cluster.StartAsync(member))))
                .ConfigureAwait(false);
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
        var options = new EtcdClientOptions { Endpoints = _endpoints, CallTimeout = s_callTimeout, TimeProvider = _time };
        var client = new EtcdClient(configure?.Invoke(options) ?? options);
        lock (_clients)
        {
            _clients.Add(client);
        }

        return client;
    }

    /// <summary>Stops a member. <see cref="StartAsync(int)"/> starts it again with the same data.</summary>
    /// <param name="member">The index of the member, from 0.</param>
    public async Task StopAsync(int member)
    {
        if (Interlocked.Exchange(ref _servers[member], null) is { } server)
        {
            await server.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Starts a stopped member at the same URL. When the method returns, the member accepts requests.</summary>
    /// <param name="member">The index of the member, from 0.</param>
    public async Task StartAsync(int member)
    {
        if (_servers[member] is null)
        {
            EtcdServer server = await EtcdServer.StartAsync(_options[member]).ConfigureAwait(false);
            _servers[member] = server;
            _endpoints[member] = server.ClientUrls[0];
            _options[member].ListenClientUrls = [server.ClientUrls[0]];
        }
    }

    /// <summary>
    /// Advances the time for leases, without waiting. The sessions of clients from this cluster are renewed as often as they
    /// would be in that time. Leases that nobody renews have expired when the method returns.
    /// </summary>
    public async Task AdvanceAsync(TimeSpan time)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(time, TimeSpan.Zero);
        while (time > TimeSpan.Zero)
        {
            // Advance only to the next renewal of a lease, and let the member answer it before the time goes further.
            TimeSpan step = Clients().Select(client => client.Connection.Leases.UntilRenewal).Append(time).Min();
            step = step > s_pause ? step : s_pause;
            step = step < time ? step : time;
            _time.Advance(step);
            time -= step;
            for (long start = TimeProvider.System.GetTimestamp(); TimeProvider.System.GetElapsedTime(start) < s_longestRenewal
                && Clients().Any(client => client.Connection.Leases.UntilRenewal <= TimeSpan.Zero);)
            {
                await Task.Delay(1).ConfigureAwait(false);
            }
        }

        while (await HasEndedLeaseAsync().ConfigureAwait(false))
        {
            await Task.Delay(s_pause).ConfigureAwait(false);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (EtcdClient client in Clients())
        {
            await client.DisposeAsync().ConfigureAwait(false);
        }

        await Task.WhenAll(Enumerable.Range(0, _servers.Length).Select(member => Task.Run(() => StopAsync(member))))
            .ConfigureAwait(false);
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>Returns true if an expired lease still exists. Members delete expired leases with a short delay.</summary>
    private async Task<bool> HasEndedLeaseAsync()
    {
        foreach (long id in await Client.ListLeasesAsync().ConfigureAwait(false))
        {
            if (await Client.GetLeaseAsync(id).ConfigureAwait(false) is not { } lease || lease.Remaining <= TimeSpan.Zero)
            {
                return true;
            }
        }

        return false;
    }

    private EtcdClient[] Clients()
    {
        lock (_clients)
        {
            return [.. _clients];
        }
    }
}
