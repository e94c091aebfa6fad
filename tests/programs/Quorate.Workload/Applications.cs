using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Quorate.Client;

namespace Quorate.Workload;

/// <summary>The applications for Quorate's client and for dotnet-etcd. See README.md.</summary>
internal static class Applications
{
    private static DateTime Deadline => DateTime.UtcNow.AddSeconds(30);

    public static async Task RunQuorateAsync(string name, string urls)
    {
        await using var client = new EtcdClient($"{urls};user=app;password=secret;callTimeout=30s;"
            + "authorityFile=ca.pem;certificateFile=client.crt;keyFile=client.key");
        EtcdLock held = await client.LockAsync($"/locks/{name}", TimeSpan.FromSeconds(20));
        Console.WriteLine("locked");
        await Task.WhenAll(
            ReportEndAsync("lost", Task.Delay(Timeout.Infinite, held.Lost)),
            ReportEndAsync("ended", WatchAsync("/busy", "event 0")),
            RepeatAsync("idle", () => WatchAsync("/idle", "idle")),
            RepeatAsync("wait", async () =>
            {
                await using EtcdLock acquired = await client.LockAsync($"/election/{name}", TimeSpan.FromSeconds(20));
                Console.WriteLine("acquired");
            }),
            CallAsync(name, key => client.PutAsync(key, "value"), async key => (await client.GetAsync(key))!.ModRevision));

        async Task WatchAsync(string prefix, string word)
        {
            await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Prefix(prefix)))
            {
                PrintEvents(word, batch.Events.Select(change => change.Pair.Version));
            }
        }
    }

    public static async Task RunDotnetEtcdAsync(string name, string urls)
    {
        using var client = new dotnet_etcd.EtcdClient(urls, serverName: "etcd.bed.test", configureChannelOptions: options =>
        {
            options.Credentials = Grpc.Core.ChannelCredentials.SecureSsl;
            ((SocketsHttpHandler)options.HttpHandler!).SslOptions = LoadTls();
        });
        client.SetCredentials("app", "secret");
        long lease = (await client.LeaseGrantAsync(new() { TTL = 20 })).ID;
        await client.LockAsync($"/locks/{name}", lease);
        Console.WriteLine("locked");
        await Task.WhenAll(
            ReportEndAsync("lost", client.LeaseKeepAlive(lease, CancellationToken.None)),
            ReportEndAsync("ended", WatchAsync("/busy", "event 0")),
            RepeatAsync("idle", () => WatchAsync("/idle", "idle")),
            RepeatAsync("wait", async () =>
            {
                V3Lockpb.LockResponse acquired = await client.LockAsync($"/election/{name}", lease);
                Console.WriteLine("acquired");
                await client.UnlockAsync(acquired.Key.ToStringUtf8());
            }),
            CallAsync(name, async key => (await client.PutAsync(key, "value", deadline: Deadline)).Header.Revision,
                async key => (await client.GetAsync(key, deadline: Deadline)).Kvs[0].ModRevision));

        async Task WatchAsync(string key, string word)
        {
            var end = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            await client.WatchAsync(key, (Etcdserverpb.WatchResponse response) =>
            {
                PrintEvents(word, response.Events.Select(change => change.Kv.Version));
                if (response.Canceled)
                {
                    end.TrySetException(new IOException($"the server has canceled the watch: {response.CancelReason}"));
                }
            });
            await end.Task;
        }
    }

    private static SslClientAuthenticationOptions LoadTls()
    {
        X509Certificate2Collection chain = [];
        chain.ImportFromPemFile("client.crt");
        return new()
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPemFile("client.crt", "client.key"), chain, offline: true),
            CertificateChainPolicy = new()
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile("ca.pem") },
                RevocationMode = X509RevocationMode.NoCheck,
            },
        };
    }

    private static async Task CallAsync(string name, Func<string, Task<long>> put, Func<string, Task<long>> get)
    {
        for (int round = 0; round < 100_000; round++)
        {
            await ReportAsync("put", put($"/keys/{name}"));
            await ReportAsync("get", get($"/keys/{name}"));
            await Task.Delay(50);
        }
    }

    private static async Task RepeatAsync(string word, Func<Task> work)
    {
        for (int round = 0; round < 100_000; round++)
        {
            if (await Task.WhenAny(work()) is { IsCompletedSuccessfully: false } ended)
            {
                Console.WriteLine($"{word} stopped {Describe(ended)}");
            }

            await Task.Delay(200);
        }
    }

    private static async Task ReportAsync(string verb, Task<long> call)
    {
        await Task.WhenAny(call);
        Console.WriteLine(call.IsCompletedSuccessfully ? $"{verb} {await call}" : $"failed {verb}: {Describe(call)}");
    }

    private static async Task ReportEndAsync(string word, Task work) =>
        Console.WriteLine($"{word} {Describe(await Task.WhenAny(work))}");

    private static string Describe(Task ended) => ended.Exception?.InnerException?.Message ?? $"{ended.Status}";

    private static void PrintEvents(string word, IEnumerable<long> versions) =>
        Console.Write(string.Concat(versions.Select(version => $"{word} {version}\n")));
}
