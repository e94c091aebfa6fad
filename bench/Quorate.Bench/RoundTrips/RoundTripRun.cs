using System.Diagnostics;
using System.Net;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.Bench.RoundTrips;

/// <summary>
/// Counts the round trips of every RPC from its duration, over links that are much slower than everything else. The client is
/// beside its endpoint, and the proxy is one such link away from the leader.
/// </summary>
internal static class RoundTripRun
{
    private const int Repetitions = 3;

    private static readonly TimeSpan s_roundTrip = TimeSpan.FromMilliseconds(200);
    private static readonly string[] s_places = ["leader", "follower", "proxy"];

    /// <param name="ourFlags">More flags for Quorate's members.</param>
    public static async Task<int> RunAsync(string theirs, string ours, string[] ourFlags)
    {
        // Most of the time is waiting, so each place gets a cluster of each program, and all run at once.
        RoundTripCounter[][] places = await Task.WhenAll(s_places.Select(place =>
            Task.WhenAll(MeasureAsync(theirs, [], place), MeasureAsync(ours, ourFlags, place))));
        Console.WriteLine("Round trips of Go etcd / Quorate. A star marks a refused call; bold, where Quorate needs more.");
        Console.WriteLine($"| call | {string.Join(" | ", s_places.Select(place => $"{place} | with a login"))} |");
        Console.WriteLine("|---|---|---|---|---|---|---|");
        foreach (string call in places[0][0].Counts.Keys.Select(key => key.Call).Distinct())
        {
            IEnumerable<string> cells = places.Select(pair => $"{Cell(pair, (call, false))} | {Cell(pair, (call, true))}");
            Console.WriteLine($"| {call} | {string.Join(" | ", cells)} |");
        }

        string[] uncalled = [.. places[0][0].UncalledMethods];
        Array.ForEach(uncalled, method => Console.Error.WriteLine($"not measured: {method}"));
        return uncalled.Length == 0 ? 0 : 1;
    }

    private static string Cell(RoundTripCounter[] pair, (string, bool) key)
    {
        if (!pair[0].Counts.ContainsKey(key))
        {
            return "";
        }

        (bool IsRefused, int RoundTrips)[] counts = [.. pair.Select(counter => counter.Counts[key])];
        string text = string.Join(" / ", counts.Select(count => $"{count.RoundTrips}{(count.IsRefused ? "\\*" : "")}"));
        return counts[1].RoundTrips > counts[0].RoundTrips && counts[0].IsRefused == counts[1].IsRefused ? $"**{text}**" : text;
    }

    private static async Task<RoundTripCounter> MeasureAsync(string program, string[] flags, string place)
    {
        List<TcpLink> links = [];
        using var server = new ServerUnderTest(program, members: 3, flags: ["--bcrypt-cost=4", .. flags], peerPortOf: address =>
        {
            links.Add(new TcpLink(IPEndPoint.Parse($"{address}:2381"), port: 2380));
            return 2381;
        });
        ulong leader = server.Status().Leader;
        Users.Enable(server, ApiTour.User);
        string host = server.Addresses[place == "follower" ? 1 : 0];
        links.Add(new TcpLink(IPEndPoint.Parse($"{host}:2379")));
        links.ForEach(link => link.RoundTrip = s_roundTrip);
        using Process? proxy = place == "proxy" ? StartProxy(program, host, links[^1].Port, server.DirectoryOf(3)) : null;
        try
        {
            // Members accept no change of the membership in their first five seconds.
            await Task.Delay(TimeSpan.FromSeconds(5));
            using var counter = new RoundTripCounter($"http://{host}:{(proxy is null ? 2379 : 23790)}", s_roundTrip);
            for (int repetition = 0; repetition < Repetitions; repetition++)
            {
                await new ApiTour(counter, leader, sparePeerUrl: $"http://{host}:2382").RunAsync();
            }

            return counter;
        }
        finally
        {
            proxy?.Kill();
            links.ForEach(link => link.Dispose());
        }
    }

    private static Process StartProxy(string program, string host, int memberPort, string directory)
    {
        Process proxy = Process.Start(new ProcessStartInfo(program,
        [
            "grpc-proxy", "start", $"--endpoints={host}:{memberPort}", $"--listen-addr={host}:23790",
            $"--advertise-client-url={host}:23790", $"--data-dir={directory}",
        ])
        {
            RedirectStandardError = true,
        })!;
        proxy.BeginErrorReadLine();
        return proxy;
    }
}
