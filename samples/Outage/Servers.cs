using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Quorate.Testing;

/// <summary>A cluster of one member that can go away, and come back with its data at the same address.</summary>
internal interface IServer : IAsyncDisposable
{
    string Endpoint { get; }

    Task StartAsync();

    Task StopAsync();
}

/// <summary>An etcd process. It is stopped with SIGKILL, so it says goodbye to no client.</summary>
internal sealed class ServerProcess(string executable) : IServer
{
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("quorate-outage-");
    private readonly (int Client, int Peer) _ports = Ports.FindTwo();
    private Process? _process;

    public string Endpoint => $"http://127.0.0.1:{_ports.Client}";

    public Task StartAsync()
    {
        string peer = $"http://127.0.0.1:{_ports.Peer}";
        _process = Process.Start(executable,
        [
            $"--data-dir={_data.FullName}", $"--listen-client-urls={Endpoint}", $"--advertise-client-urls={Endpoint}",
            $"--listen-peer-urls={peer}", $"--initial-advertise-peer-urls={peer}", $"--initial-cluster=default={peer}",
            "--log-level=error",
        ]);
        return Task.CompletedTask;
    }

    public async Task StopAsync()
    {
        using Process? process = Interlocked.Exchange(ref _process, null);
        if (process is not null)
        {
            process.Kill();
            await process.WaitForExitAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        _data.Delete(recursive: true);
    }
}

/// <summary>A member in this process, from Quorate.Testing.</summary>
internal sealed class TestServer : IServer
{
    private EtcdTestCluster? _cluster;

    public string Endpoint => _cluster!.Endpoints[0];

    public async Task StartAsync()
    {
        if (_cluster is null)
        {
            _cluster = await EtcdTestCluster.StartAsync();
        }
        else
        {
            await _cluster.StartAsync(0);
        }
    }

    public Task StopAsync() => _cluster!.StopAsync(0);

    public ValueTask DisposeAsync() => _cluster?.DisposeAsync() ?? default;
}

internal static class Ports
{
    /// <summary>Finds two free ports on the loopback address.</summary>
    public static (int, int) FindTwo()
    {
        using TcpListener one = new(IPAddress.Loopback, 0), other = new(IPAddress.Loopback, 0);
        one.Start();
        other.Start();
        return (((IPEndPoint)one.LocalEndpoint).Port, ((IPEndPoint)other.LocalEndpoint).Port);
    }
}
