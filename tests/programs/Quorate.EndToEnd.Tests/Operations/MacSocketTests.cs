using System.Net;
using System.Net.Sockets;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Operations;

/// <summary>Runs the programs with a preloaded library that imitates the sockets of macOS.</summary>
public sealed class MacSocketTests : IDisposable
{
    /// <summary>Connections from 127.0.0.2 count as reset: they have no address, and accept no options.</summary>
    private const string Library = """
        #define _GNU_SOURCE
        #include <arpa/inet.h>
        #include <dlfcn.h>
        #include <errno.h>
        #define REAL(name) ((typeof(&name))dlsym(RTLD_NEXT, #name))

        static int was_reset(int connection) {
            struct sockaddr_in client = {0};
            getpeername(connection, &client, &(socklen_t){sizeof client});
            return client.sin_addr.s_addr == inet_addr("127.0.0.2");
        }

        int accept4(int port, struct sockaddr *address, socklen_t *size, int flags) {
            int connection = REAL(accept4)(port, address, size, flags);
            if (connection != -1 && was_reset(connection)) *size = 0;
            return connection;
        }

        int setsockopt(int connection, int level, int name, const void *value, socklen_t size) {
            if (!was_reset(connection)) return REAL(setsockopt)(connection, level, name, value, size);
            errno = EINVAL;
            return -1;
        }
        """;

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-mac-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    [Interop]
    public async Task Every_port_survives_a_connection_that_was_reset_before_it_was_accepted()
    {
        string library = $"{_directory.FullName}/mac.so";
        await Command.OutputAsync("gcc", ["-shared", "-fPIC", "-x", "c", "-o", library, "-"], Library);
        var mac = new Dictionary<string, string> { ["LD_PRELOAD"] = library };
        Host host = Host.Loopback();
        await using var member = RunningProgram.Start(Programs.Etcd,
        [
            $"--data-dir={_directory.FullName}/data", $"--listen-peer-urls={host.PeerUrl}",
            $"--listen-client-urls={host.ClientUrl}", $"--advertise-client-urls={host.ClientUrl}",
            $"--listen-metrics-urls=http://{host.Address}:2381",
        ], environment: mac);
        await member.PrintedAsync("ready to serve");
        await using RunningProgram proxy = StartProxy("grpc-proxy", 2382), gateway = StartProxy("gateway", 2383);
        await proxy.PrintedAsync("listening for gRPC proxy");
        await gateway.PrintedAsync("ready to proxy");

        using var http = new HttpClient { DefaultRequestHeaders = { ConnectionClose = true } };
        foreach (int port in Enumerable.Range(2379, 5).SelectMany(port => Enumerable.Repeat(port, 3)))
        {
            using (var check = new TcpClient(new IPEndPoint(IPAddress.Parse("127.0.0.2"), 0)))
            {
                await check.ConnectAsync(host.Address, port);
            }

            string page = port == 2380 ? "version" : "health";
            using HttpResponseMessage response = await http.GetAsync($"http://{host.Address}:{port}/{page}");
            Assert.Equal(HttpStatusCode.OK, response.StatusCode);
        }

        RunningProgram StartProxy(string kind, int port) => RunningProgram.Start(Programs.Etcd,
            [kind, "start", $"--endpoints={host.ClientUrl}", $"--listen-addr={host.Address}:{port}"], environment: mac);
    }
}
