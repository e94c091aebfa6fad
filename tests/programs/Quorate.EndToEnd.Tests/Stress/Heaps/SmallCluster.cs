using System.Diagnostics;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Tests.Aging;

namespace Quorate.EndToEnd.Tests.Stress.Heaps;

/// <summary>Three members with authentication, a proxy and a backup, each with a memory limit. None may exit.</summary>
internal sealed class SmallCluster(long memory) : IAsyncDisposable
{
    public const string Password = "secret";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("quorate-heap-");
    private readonly List<MemoryLimit> _limits = [];
    private readonly HashSet<RunningProgram> _stopped = [];
    private TestCluster _cluster = new();
    private RunningProgram? _proxy;
    private RunningBackup? _backup;

    public long Memory => memory;

    public List<ClusterMember> Members => _cluster.Members;

    public Host Proxy { get; } = Host.Loopback();

    /// <summary>After this time a step counts as broken. It only ends a hang.</summary>
    private TimeSpan Patience => TimeSpan.FromSeconds(5 * (memory >> 20));

    /// <param name="past">Null for a new cluster.</param>
    public async Task StartAsync(Past? past)
    {
        _cluster = await TestCluster.StartAsync(Host.Loopbacks(3),
            [Limited(Programs.Etcd), Limited(Programs.Etcd), Limited(Programs.Etcd)],
            member => member.ExtraArguments.AddRange("--bcrypt-cost=4", "--snapshot-catchup-entries=100",
                "--compaction-sleep-interval=10us", "--quota-backend-bytes=8589934592", "--strict-reconfig-check=false"), past);
        await Ctl.To(Members[0]).RunAsync("user", "add", $"root:{Password}");
        await Ctl.To(Members[0]).RunAsync("auth", "enable");
        _proxy = RunningProgram.Start(Limited(Programs.Etcd),
            ["grpc-proxy", "start", $"--listen-addr={Proxy.Address}:2379", $"--endpoints={Ctl.EndpointsOf(Members)}"]);
    }

    /// <summary>Starts the backup unless it runs, and waits until it has a revision.</summary>
    public Task BackUpAsync(long revision)
    {
        if (_backup is null)
        {
            _backup = new RunningBackup($"{_folder}/backup", $"--endpoints={Ctl.EndpointsOf(Members)}", $"--user=root:{Password}")
            {
                Executable = Limited(Programs.Etcdutl),
            };
            _backup.Start();
        }

        return UntilAsync(Members[0].Host, async _ => (await _backup.ListAsync()).Any(part => part.To >= revision));
    }

    /// <summary>Repeats calls, each time with a new connection and token, until they succeed.</summary>
    public Task RequireAsync(Host host, Func<Connection, Task> calls) => UntilAsync(host, async connection =>
    {
        await calls(connection);
        return true;
    });

    public async Task UntilAsync(Host host, Func<Connection, Task<bool>> holds)
    {
        // The pauses grow, because each attempt takes processor time from the work that it waits for.
        for (var waited = Stopwatch.StartNew(); ; await Task.Delay((int)Math.Clamp(waited.ElapsedMilliseconds / 8, 100, 3000)))
        {
            AssertRunning();
            try
            {
                // A login is lost if its leader has died or a snapshot overtakes it. A retry is quicker than its timeout.
                using Connection connection = await ConnectAsync(host, seconds: 1 + (int)(waited.Elapsed.TotalSeconds / 4));
                if (await holds(connection).WaitAsync(Patience))
                {
                    return;
                }

                Assert.True(waited.Elapsed < Patience, $"the condition never holds\n{_backup?.Output}");
            }
            catch (RpcException) when (waited.Elapsed < Patience)
            {
                // The member is starting, or the cluster is busy or electing a leader.
            }
        }
    }

    /// <summary>Waits for a line of a member's log. It polls often, so that the caller can act during the logged event.</summary>
    public Task UntilPrintedAsync(ClusterMember member, string text) => Eventually.HoldsAsync(() =>
    {
        AssertRunning();
        return Task.FromResult(member.Program!.Output.Contains(text, StringComparison.Ordinal));
    }, () => member.Program!.Ending, (int)Patience.TotalSeconds);

    public static async Task<Connection> ConnectAsync(Host host, int seconds = 10)
    {
        using var anonymous = new Connection(host, host.ClientUrl);
        AuthenticateResponse login = await anonymous.Auth.AuthenticateAsync(new() { Name = "root", Password = Password },
            deadline: Connection.Within(seconds));
        return new Connection(host, host.ClientUrl, calls => calls.Intercept(_ => new() { { "token", login.Token } }));
    }

    public Task StopAsync(ClusterMember member, bool kills)
    {
        AssertRunning();
        _stopped.Add(member.Program!);
        return kills ? member.KillAsync() : member.Program!.StopAsync();
    }

    /// <summary>Removes a member, and adds an empty one with the same name.</summary>
    public async Task ReplaceAsync(ClusterMember member, Host other)
    {
        await StopAsync(member, kills: true);
        await RequireAsync(other, async calls =>
        {
            MemberListResponse listed = await calls.Cluster.MemberListAsync(new() { Linearizable = true });
            foreach (Member old in listed.Members.Where(each => each.PeerURLs.Contains(member.Host.PeerUrl)))
            {
                await calls.Cluster.MemberRemoveAsync(new() { ID = old.ID });
            }

            await calls.Cluster.MemberAddAsync(new() { PeerURLs = { member.Host.PeerUrl } });
        });
        Directory.Delete(member.DataDirectory, recursive: true);
        member.Start(_cluster.InitialCluster, "existing");
    }

    public void AssertRunning()
    {
        foreach ((string name, RunningProgram? program) in Members.Select(each => (each.Name, each.Program))
            .Concat([("the proxy", _proxy), ("the backup", _backup?.Program)]))
        {
            if (program is { HasExited: true } && !_stopped.Contains(program))
            {
                string[] lines = program.Output.Split('\n');
                Assert.Fail($"{name} exited with {program.ExitCode}:\n{string.Join('\n', lines.TakeLast(8))}");
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_backup?.DisposeAsync() ?? default);
        await (_proxy?.DisposeAsync() ?? default);
        await _cluster.DisposeAsync();
        await Eventually.HoldsAsync(() => _limits.TrueForAll(limit => limit.TryDelete()));
        _folder.Delete(recursive: true);
    }

    /// <summary>Returns a script that runs a program within a new limit.</summary>
    private string Limited(string program)
    {
        string script = $"{_folder}/{_limits.Count}";
        _limits.Add(new MemoryLimit($"{_folder.Name}-{_limits.Count}", memory));
        File.WriteAllText(script, $"#!/bin/sh\n{_limits[^1].EnterCommand}\nexec '{program}' \"$@\"\n");
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(script, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }

        return script;
    }
}
