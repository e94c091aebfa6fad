using System.Diagnostics;
using System.Net.Sockets;
using System.Security.Authentication;
using Quorate.Protocol;

namespace Quorate.Bench;

/// <summary>
/// Many clients, each with its own TLS connection, login, lease and watches, live through a rolling restart of three members.
/// The clients are in bench/go-load.
/// </summary>
internal static class FleetRows
{
    private const string Completed = "completed";
    private const string Peak = "own MiB of all, peak";

    private static readonly TimeSpan s_sampleInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan s_startTime = TimeSpan.FromMinutes(2);

    /// <summary>At the default cost, 10,000 logins would take etcd ten minutes of CPU, and hide everything else.</summary>
    private static readonly string[] s_cheapLogins = ["--bcrypt-cost=4"];

    public static IReadOnlyList<Row> Main { get; } = [RowOf("fleet1000", 1000), RowOf("fleet10000", 10_000)];

    public static IReadOnlyList<Row> All { get; } =
    [
        .. Main,
        RowOf("fleet-certs", 1000) with { Flags = s_cheapLogins },
        RowOf("fleet-careless", 30, "-careless"),
    ];

    private static Row RowOf(string name, int clients, params string[] flags) =>
        new(name, Group.Own, (server, _) => Measure(server, clients, flags))
        {
            Members = 3,
            Flags = [.. s_cheapLogins, "--client-cert-auth=false", "--trusted-ca-file="],
        };

    private static Figure[] Measure(ServerUnderTest server, int clients, string[] flags)
    {
        if (Tls.Current is null)
        {
            throw new IOException("the fleet needs --tls");
        }

        Users.Enable(server, GoRows.User);
        double peak = 0, before = CpuSeconds(server);
        using Process load = GoRows.Launch(server, ["-operation=fleet", $"-connections={clients}", GoRows.Login, .. flags]);
        try
        {
            double joining = AwaitCurrent(Stopwatch.StartNew());
            double joined = CpuSeconds(server), joinedMiB = server.SumMiB("RssAnon");
            (double Stop, double Current)[] restarts = [.. Enumerable.Range(0, server.Addresses.Count).Select(Restart)];
            double cpu = CpuSeconds(server) - before;
            load.StandardInput.Close();
            double[] counts = [.. GoRows.ReadLine(load).Split(' ').Select(double.Parse)];
            return
            [
                new(Completed, 1), new("lost leases", counts[0]), new("lost events", counts[1]),
                new("repeated events", counts[2]), new("connections per client", counts[3] / clients), new("s to join", joining),
                new("s from SIGTERM to exit", restarts.Max(each => each.Stop)),
                new("s from SIGTERM until all are current", restarts.Max(each => each.Current)),
                new("CPU s to join", joined - before), new("CPU s in all", cpu),
                new("own MiB of all, joined", joinedMiB), new(Peak, peak),
            ];
        }
        catch (IOException error)
        {
            // A cluster may never recover from the surge. That is a result, and the other program still gets its turn.
            Console.Error.WriteLine(error.Message);
            return [new(Completed, 0), new(Peak, peak)];
        }
        finally
        {
            load.Kill();
            load.WaitForExit();
        }

        (double, double) Restart(int member)
        {
            var watch = Stopwatch.StartNew();
            server.End(member, Signal.Terminate);
            double stop = watch.Elapsed.TotalSeconds;
            load.StandardInput.WriteLine();
            Process started = server.StartAgain(member);
            double current = AwaitCurrent(watch);
            AwaitLogin(server.Addresses[member], started);
            return (stop, current);
        }

        double AwaitCurrent(Stopwatch watch)
        {
            Task<string?> line = load.StandardOutput.ReadLineAsync();
            for (bool isDone = false; !isDone; peak = Math.Max(peak, server.SumMiB("RssAnon")))
            {
                isDone = line.Wait(s_sampleInterval);
            }

            return line.Result is null ? throw new IOException("the fleet has failed") : watch.Elapsed.TotalSeconds;
        }
    }

    /// <summary>A login passes through the log, so the member has then caught up.</summary>
    private static void AwaitLogin(string address, Process member)
    {
        var login = new AuthenticateRequest { Name = GoRows.User, Password = Users.Password };
        for (var watch = Stopwatch.StartNew(); !member.HasExited && watch.Elapsed < s_startTime; Thread.Sleep(s_sampleInterval))
        {
            try
            {
                if (ServerUnderTest.Ask(address, Requests.Auth + "Authenticate", login) is not null)
                {
                    return;
                }
            }
            catch (Exception error) when (error is IOException or SocketException or AuthenticationException)
            {
                // The member is still starting.
            }
        }

        throw new IOException($"the member at {address} does not come back");
    }

    /// <summary>Includes the members that have exited: the cutime and cstime of this process in proc(5).</summary>
    private static double CpuSeconds(ServerUnderTest server)
    {
        const double TicksPerSecond = 100;
        string[] fields = File.ReadAllText("/proc/self/stat").Split(") ")[^1].Split(' ');
        return server.CpuTime().TotalSeconds + (fields[13..15].Sum(long.Parse) / TicksPerSecond);
    }
}
