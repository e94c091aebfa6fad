using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using Quorate.Diagnostics.Logging;
using Quorate.Diagnostics.Supervision;
using Quorate.Fairness;
using Quorate.Http.Listening;

namespace Quorate.Http.Tests;

public sealed class ConnectionAcceptorTests : IDisposable
{
    private readonly CancellationTokenSource _timeout = new(TimeSpan.FromMinutes(1));
    private readonly List<Socket> _clients = [];

    public void Dispose()
    {
        _clients.ForEach(client => client.Dispose());
        _timeout.Dispose();
    }

    [Fact]
    public async Task A_port_takes_a_few_connections_while_the_clients_of_other_ports_fill_the_memory()
    {
        var reachedLimit = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var limit = new ConnectionLimit("test", new ConnectionCapacity(new HeapPlan(() => 1 << 20)), long.MaxValue,
            new EtcdLog(LogLevel.Warn, (_, _, _) => reachedLimit.TrySetResult()));
        Enumerable.Range(0, 2 * ConnectionCapacity.Least).ToList().ForEach(_ => limit.Enter());
        using var factory = new SocketConnectionContextFactory(new(), NullLogger.Instance);
        using var port = new TcpListener(IPAddress.Loopback, 0);
        port.Start();
        var endpoint = new SharedPortEndPoint(port.LocalEndpoint, PortProtocol.Http2, [PortProtocol.Http2]);
        var acceptor = new ConnectionAcceptor(port.Server, factory, limit, Supervisor.Default, givesSockets: false,
            endpoint.Sides)
        {
            OwnsListener = false,
        };
        await using IConnectionListener listener = acceptor.Side(endpoint);

        for (int round = 0; round < 2; round++)
        {
            List<ConnectionContext> accepted = [];
            while (accepted.Count < ConnectionLimit.LeastPerPort)
            {
                _clients.Add(new Socket(SocketType.Stream, ProtocolType.Tcp));
                await _clients[^1].ConnectAsync(port.LocalEndpoint, _timeout.Token);
                accepted.Add((await listener.AcceptAsync(_timeout.Token))!);
            }

            await reachedLimit.Task.WaitAsync(_timeout.Token);
            await Task.WhenAll(accepted.Select(each => each.DisposeAsync().AsTask()));
            await Eventually.HoldsAsync(() => limit.Open == 2 * ConnectionCapacity.Least);
        }
    }
}
