using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;
using Xunit.Sdk;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>A running program of Quorate.Workload: one client library on one route.</summary>
internal sealed class Application
{
    public static readonly string[] Clients = ["go", "quorate", "java", "python", "node", "dotnet-etcd"];
    public static readonly string[] Routes = ["direct", "proxy", "haproxy"];

    private readonly History _history = new();
    private readonly Site _site;
    private readonly string _name;
    private int _read;

    public Application(Site site, string client, string route)
    {
        (_site, _name) = (site, $"{client}-{route}-{Guid.NewGuid():N}");
        Program = site.ApplicationHost.Start([.. CommandOf(client), _name, route switch
        {
            "proxy" => BedCluster.ClientUrl(site.Cluster.Admin),
            "haproxy" => $"https://{BedCluster.Balancer}:2379",

            // Bare gRPC takes only one name.
            _ when client is "java" or "python" => $"https://{site.Replica?.DnsName ?? TestBed.ServiceName}:2379",
            _ => string.Join(',', site.Servers.Select(BedCluster.ClientUrl)),
        }]);
    }

    public RunningProgram Program { get; }

    /// <summary>Waits until the application has its lock and makes progress, and forgets what happened so far.</summary>
    /// <returns>False if the application is broken.</returns>
    public async Task<bool> TryPrepareAsync()
    {
        await ExpectAsync("lost the way to its lock", () => Task.FromResult(_history.HasLocked));
        await CatchUpAsync();
        return _history.TakeHarm() is { EndedWatches: 0, LostLeases: 0 };
    }

    /// <summary>Waits until the application has written, read and watched something new.</summary>
    public async Task CatchUpAsync()
    {
        (long revision, long version) = await _site.Store.ReadBusyKeyAsync();
        await ExpectAsync("ended in silence", () => Task.FromResult(_history.Watched > version));
        await ExpectAsync("ended its reads and writes", () => Task.FromResult(_history.ReadBack > revision));
    }

    public async Task<Harm> JudgeAsync()
    {
        // An event can be shorter than the lease, so wait for a renewal.
        long previous = long.MaxValue;
        await ExpectAsync("lost its renewals", async () =>
        {
            await Task.Delay(300); // Polls would otherwise outnumber the application's calls.
            (long before, previous) = (previous, await _site.Store.SecondsLeftAsync($"/locks/{_name}/"));
            if (previous < 0)
            {
                _history.Add("lost its lock");
            }

            return previous > before;
        });
        await CatchUpAsync();
        return _history.TakeHarm();
    }

    private static string[] CommandOf(string client)
    {
        string built = $"{Programs.Root}/artifacts/applications", sources = $"{Programs.Root}/tests/programs/Quorate.Workload";
        Needs.Require(Directory.Exists(built), "the applications are not built");
        return client switch
        {
            "go" => [$"{built}/go"],
            "java" =>
                ["java", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-cp", $"{built}/java:{built}/java/*", "Application"],
            "python" => ["/usr/bin/python3", $"{sources}/application.py"],
            "node" => ["node", $"{sources}/application.js"],
            _ => [Programs.Built("tests/programs", "Quorate.Workload"), client],
        };
    }

    /// <summary>
    /// Adds a complaint to the history if the program exits or the condition never holds. Harm of the same kind ends the wait.
    /// </summary>
    private async Task ExpectAsync(string complaint, Func<Task<bool>> condition)
    {
        try
        {
            await Eventually.HoldsAsync(async () =>
            {
                string news = Program.Output[_read..];
                _read += news.Length;
                Array.ForEach(news.Split('\n'), _history.Add);
                return Program.HasExited || _history.Count(complaint.Split(' ')[0]) > 0 || await condition();
            }, () => "");
            if (Program.HasExited)
            {
                _history.Add($"ended with exit code {Program.ExitCode}");
            }
        }
        catch (FailException)
        {
            _history.Add(complaint);
        }
    }
}
