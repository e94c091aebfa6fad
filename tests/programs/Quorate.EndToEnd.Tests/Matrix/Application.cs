using Google.Protobuf;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>A running program of Quorate.Workload: one client library on one route.</summary>
internal sealed class Application(Store store, string name, RunningProgram program) : ClusterUser(program)
{
    public static readonly string[] Clients = ["go", "quorate", "java", "python", "node", "dotnet-etcd"];
    public static readonly string[] Routes = ["direct", "proxy", "haproxy"];

    private int _acquisitions;

    public override long Watched => Read(history => history.Count("ended") > 0 ? long.MaxValue : history.Watched);

    public static async Task<ClusterUser> StartAsync(Site site, string client, string route)
    {
        string name = $"{client}-{route}-{Guid.NewGuid():N}";
        await site.Store.QueueForLockAsync(QueueOf(name));

        // Bare gRPC takes only one name.
        string urls = site.UrlsOf(route, isOneName: client is "java" or "python");
        return new Application(site.Store, name, site.ApplicationHost.Start([.. CommandOf(client), name, urls]));
    }

    public override async Task<bool> TryPrepareAsync()
    {
        await ExpectAsync("lost the way to its lock", history => history.HasLocked);
        return !(await CheckAsync()).BreaksApplication;
    }

    /// <summary>Waits until the application has written, read and watched something new.</summary>
    public override async Task CatchUpAsync()
    {
        (long revision, long version) = await store.ReadBusyKeyAsync();
        await ExpectAsync("ended in silence", _ => Watched > version);
        await ExpectAsync("ended its reads and writes", history =>
            history.ReadBack > revision || history.Count("ended its") > 0);
    }

    public override async Task<Harm> JudgeAsync()
    {
        // An event can be shorter than the lease, so wait for a renewal.
        long previous = long.MaxValue;
        await ExpectAsync("lost its renewals", async () =>
        {
            await Task.Delay(300); // Polls would otherwise outnumber the application's calls.
            (long before, previous) = (previous, await store.SecondsLeftAsync($"/locks/{name}/"));
            if (previous < 0)
            {
                Complain("lost its lock");
            }

            return previous > before || HasLostLease();
        });
        return await CheckAsync();
    }

    private static string QueueOf(string name) => $"/election/{name}/";

    private bool HasLostLease() => Read(history => history.Count("lost") > 0);

    private async Task<Harm> CheckAsync()
    {
        await Task.WhenAll(CatchUpAsync(), WakeIdleWatchAsync(), ReleaseLockAsync());
        return Read(history => history.TakeHarm());
    }

    /// <summary>A watch that was opened anew sees only later changes, so the key is written until one arrives.</summary>
    private async Task WakeIdleWatchAsync()
    {
        long first = long.MaxValue;
        await ExpectAsync("idle stopped in silence", async () =>
        {
            first = Math.Min(first, await store.WriteIdleKeyAsync());
            await Task.Delay(200); // Polls would otherwise outnumber the application's calls.
            return Read(history => history.IdleVersion >= first);
        });
    }

    /// <summary>Lets the application have the lock for which it waits, and waits until it is in the queue again.</summary>
    private async Task ReleaseLockAsync()
    {
        int before = _acquisitions;
        Assert.True(Read(history => history.Acquisitions) == before, $"{name} got a lock that the test held");
        await ExpectAsync("wait stopped in silence", async () =>
        {
            ByteString? held = await store.FindAwaitedKeyAsync(QueueOf(name));
            _acquisitions = Read(history => history.Acquisitions);
            if (held is not null && _acquisitions == before)
            {
                // The test queues first, so that the application has the lock only once.
                await store.QueueForLockAsync(QueueOf(name));
                await store.DeleteAsync(held);
            }

            return (held is not null && _acquisitions > before) || HasLostLease();
        });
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
}
