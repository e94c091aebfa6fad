// Writes, watches and holds a lock with the client library, for the test bed of Quorate.EndToEnd.Tests (Hosts/BedClient.cs).
// It is a process of its own so that it has the network and the resolver of its host.
// Arguments: NAME LOCK_SECONDS CONNECTION_STRING
// With the arguments "quorate NAME URLS" or "dotnet-etcd NAME URLS", it is an application of the client matrix (README.md).
// With the arguments "cache CONNECTION_STRING", it prints the keys below /keys/ that an EtcdCache has, at each change.
using Quorate;
using Quorate.Client;
using Quorate.Workload;

if (args is ["quorate" or "dotnet-etcd", _, _])
{
    await (args[0] == "quorate"
        ? Applications.RunQuorateAsync(args[1], args[2])
        : Applications.RunDotnetEtcdAsync(args[1], args[2]));
    return;
}

if (args is ["cache", string connection])
{
    await using var cached = new EtcdClient(connection);
    await using EtcdCache cache = await OpenCacheAsync(cached);
    await foreach (CacheView view in cache.ViewsAsync())
    {
        Console.WriteLine($"cached [{string.Join(' ', view.Pairs.Select(pair => pair.KeyText))}]");
    }

    return;
}

string name = args[0];
await using var client = new EtcdClient(args[2]);

// The first call can time out on a busy machine, and only the writer retries.
var connected = new TaskCompletionSource();
Task writer = WriteAsync();
await await Task.WhenAny(writer, connected.Task);
await await Task.WhenAny(writer, WatchAsync(), HoldAsync());

// The first call can time out on a busy machine, while .NET still compiles the code that connects.
static async Task<EtcdCache> OpenCacheAsync(EtcdClient client)
{
    for (int attempt = 1; ; attempt++)
    {
        try
        {
            return await client.OpenCacheAsync(KeyRange.Prefix("/keys/"));
        }
        catch (EtcdException error) when (attempt < 12)
        {
            await Console.Error.WriteLineAsync(error.Message);
        }
    }
}

async Task WriteAsync()
{
    long? last = null;
    long longest = 0;
    for (int number = 0; number < 5000; number++)
    {
        string key = $"/keys/{name}/{number}";
        try
        {
            await client.PutAsync(key, "value");
            Console.WriteLine($"acknowledged {key}");
            if (Environment.TickCount64 - last is { } pause && pause > longest)
            {
                Console.WriteLine($"longest pause between writes: {longest = pause} ms");
            }

            last = Environment.TickCount64;
            connected.TrySetResult();
        }
        catch (EtcdException error) when (error.IsTransient || error.MayHaveHappened)
        {
            Console.WriteLine($"put failed: {error.Message}");
        }

        await Task.Delay(200);
    }
}

async Task WatchAsync()
{
    await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix("/keys/"), new WatchOptions { StartRevision = 1 }))
    {
        foreach (WatchEvent change in batch.Events)
        {
            Console.WriteLine(change.Pair.KeyText);
        }
    }
}

async Task HoldAsync()
{
    EtcdLock held = await client.LockAsync($"/locks/{name}", TimeSpan.FromSeconds(int.Parse(args[1])));
    await Task.Delay(Timeout.Infinite, held.Lost).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    Console.WriteLine("the lock is lost");
}
