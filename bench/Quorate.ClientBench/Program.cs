using System.Diagnostics;
using System.Globalization;
using Quorate.Bench;
using Quorate.ClientBench;

// Compares Quorate.Client with dotnet-etcd at the same server:
//   dotnet run -c Release --project bench/Quorate.ClientBench -- PATH_OF_ETCD [ROUNDS]
// In each round, the libraries take turns with each kind of call for 20 ms. The table shows the better quartile of
// all rounds: other processes on the machine can only make a result worse, and a single best round would be luck.
const int Tasks = 16, Watches = 100, Restarts = 5;
TimeSpan time = TimeSpan.FromMilliseconds(20);
int rounds = args.Length > 1 ? int.Parse(args[1], CultureInfo.InvariantCulture) : 200;
using var server = new ServerUnderTest(args[0], members: 1);
string endpoint = $"http://{server.Addresses[0]}:2379";
IClientUnderTest[] clients = [new QuorateClient(endpoint), new DotnetEtcdClient(endpoint)];
IClientUnderTest[] watchers = [new QuorateClient(endpoint), new DotnetEtcdClient(endpoint)];
SemaphoreSlim[] changes = [new(0), new(0)];
var figures = new Dictionary<string, (bool IsMoreBetter, List<double>[] Values)>();
for (int library = 0; library < clients.Length; library++)
{
    SemaphoreSlim changed = changes[library];
    int seen = 0;
    await clients[library].WatchAsync($"watched{library}", () => changed.Release());
    for (int watch = 0; watch < Watches; watch++)
    {
        await watchers[library].WatchAsync($"popular{library}", () =>
        {
            // One signal for all watches, because the waits would allocate too.
            if (Interlocked.Increment(ref seen) % Watches == 0)
            {
                changed.Release();
            }
        });
    }
}

await clients[0].PutAsync("large", new string('x', 1_000_000));
for (int round = 0; round < rounds; round++)
{
    await InTurnsAsync("put", Tasks, (library, task) => clients[library].PutAsync($"key{task}", "value"));
    await InTurnsAsync("get", Tasks, (library, task) => clients[library].GetAsync($"key{task}"));
    await InTurnsAsync("get of 1 MB", 1, (library, _) => clients[library].GetAsync("large"));
    await InTurnsAsync("parallel get of 1 MB", Tasks, (library, _) => clients[library].GetAsync("large"));
    await InTurnsAsync("lock cycle", 1, (library, _) => clients[library].LockAsync($"lock{library}"));
    await InTurnsAsync("watch event", Tasks, async (library, _) =>
    {
        await clients[library].PutAsync($"watched{library}", "value");
        await changes[library].WaitAsync();
    });

    // With many watches of one key, the put hardly counts.
    await InTurnsAsync($"put seen by {Watches} watches", 1, async (library, _) =>
    {
        await clients[library].PutAsync($"popular{library}", "value");
        await changes[library].WaitAsync();
    });
}

foreach (IClientUnderTest client in watchers)
{
    await client.DisposeAsync();
}

for (int restart = 0; restart < Restarts; restart++)
{
    for (int library = 0; library < clients.Length; library++)
    {
        Add(library, "ms from the first answer of a restarted server to a put", false, await RecoverAsync(clients[library]));
    }
}

foreach (IClientUnderTest client in clients)
{
    await client.DisposeAsync();
}

Console.WriteLine("| | Quorate.Client | dotnet-etcd |\n|---|---|---|");
foreach ((string name, (bool isMoreBetter, List<double>[] values)) in figures)
{
    IEnumerable<string> cells = values.Select(each => (isMoreBetter ? each.OrderDescending() : each.Order())
        .ElementAt(each.Count / 4).ToString("#,0", CultureInfo.InvariantCulture));
    Console.WriteLine($"| {name} | {string.Join(" | ", cells)} |");
}

async Task InTurnsAsync(string name, int tasks, Func<int, int, Task> call)
{
    for (int library = 0; library < clients.Length; library++)
    {
        int current = library, calls = 0;
        long allocated = GC.GetTotalAllocatedBytes(precise: true);
        TimeSpan used = Environment.CpuUsage.TotalTime;
        long start = Stopwatch.GetTimestamp();
        await Task.WhenAll(Enumerable.Range(0, tasks).Select(task => Task.Run(async () =>
        {
            do
            {
                await call(current, task);
                Interlocked.Increment(ref calls);
            }
            while (Stopwatch.GetElapsedTime(start) < time);
        })));
        Add(library, $"{name}: calls per second", true, calls / Stopwatch.GetElapsedTime(start).TotalSeconds);
        Add(library, $"{name}: µs of processor time", false,
            (Environment.CpuUsage.TotalTime - used).TotalMicroseconds / calls);
        Add(library, $"{name}: bytes allocated", false,
            (GC.GetTotalAllocatedBytes(precise: true) - allocated) / (double)calls);
    }
}

// The server is down for two seconds, while the client keeps trying to put a value.
async Task<double> RecoverAsync(IClientUnderTest client)
{
    server.Stop();
    long returned = long.MaxValue;
    Task starting = Task.Run(async () =>
    {
        await Task.Delay(TimeSpan.FromSeconds(2));
        server.Start();
        Volatile.Write(ref returned, Stopwatch.GetTimestamp());
    });
    while (true)
    {
        try
        {
            await client.PutAsync("after", "value").WaitAsync(TimeSpan.FromSeconds(10));
            long put = Stopwatch.GetTimestamp();
            await starting;
            return Math.Max(0, Stopwatch.GetElapsedTime(returned, put).TotalMilliseconds);
        }
        catch (Exception) when (!starting.IsFaulted)
        {
            await Task.Delay(1);
        }
    }
}

void Add(int library, string name, bool isMoreBetter, double value)
{
    if (!figures.TryGetValue(name, out (bool, List<double>[] Values) row))
    {
        figures[name] = row = (isMoreBetter, [[], []]);
    }

    row.Values[library].Add(value);
}
