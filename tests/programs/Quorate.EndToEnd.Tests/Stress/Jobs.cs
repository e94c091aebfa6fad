using System.Globalization;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Stress;

/// <summary>Tries the jobs of all programs. <see cref="RecordedLoad"/> and <see cref="PeriodicJobs"/> check the others.</summary>
internal sealed partial class Jobs(Deployment deployment)
{
    private const int LongTtl = 3600;

    private long _oldLease;

    /// <summary>Grants the lease that must outlive all faults.</summary>
    public Task PrepareAsync() => deployment.RequireAsync("lease", deployment.Members[0].Name,
        async deadline => _oldLease = await GrantAsync(deployment.Members[0], LongTtl, deadline));

    /// <summary>Requires every job that leaves the revision history intact.</summary>
    public Task CheckAsync(Endpoint leader) => BrokenJobException.WhenAll(
    [
        .. deployment.Endpoints.Select(ServeAsync),
        .. deployment.Members.SelectMany(member => (Task[])
        [
            ReloadCertificateAsync(member),
            RecordAsync(member, "log", (text, deadline) => CauseWarningAsync(member, text, deadline)),
            RecordAsync(member, "audit", async (text, deadline) => await member.Calls.Kv.DeleteRangeAsync(
                new DeleteRangeRequest { Key = Endpoint.Bytes(text) }, deadline: deadline)),
            deployment.RequireAsync("peer streams", member.Name, () => AssertPeerStreams(member)),
        ]),
        ExpireAsync(leader),
        BackUpAsync(),
        new Verdicts(deployment).RequireHealthyAsync(),
    ]);

    /// <summary>Requires a new client to log in, write, list, watch and renew a lease.</summary>
    public async Task ServeAsync(Endpoint endpoint)
    {
        Connection? client = null;
        foreach ((string job, Func<Connection, DateTime, Task> attempt) in ClientJobs(endpoint))
        {
            await deployment.RequireAsync(job, endpoint.Name, async deadline =>
            {
                try
                {
                    await attempt(client ??= await endpoint.LogInAsync(deadline), deadline);
                }
                catch
                {
                    // A restart invalidates the token.
                    client?.Dispose();
                    client = null;
                    throw;
                }
            });
        }

        client?.Dispose();
    }

    /// <summary>Gives a program all kinds of work for a moment, so that a fault meets much of its code. Calls may fail.</summary>
    public async Task ExerciseAsync(Service service)
    {
        DateTime deadline = Connection.Within(1.5);
        List<Task> work = [Task.Delay(TimeSpan.FromSeconds(1))];
        if (deployment.Members.Find(each => each.Service == service) is { } member)
        {
            // The next line rotates a file of this size.
            await File.AppendAllTextAsync($"{deployment.Folder}/{member.Name}.log", new string(' ', 1 << 20) + "\n");
            await File.AppendAllTextAsync($"{deployment.Folder}/{member.Name}.audit", new string(' ', 1 << 20) + "\n");
            work.Add(CauseWarningAsync(member, "exercise", deadline));
            work.Add(member.Calls.Maintenance.HashKVAsync(new HashKVRequest(), deadline: deadline).ResponseAsync);
            work.Add(ListAsync(member.Calls, deadline));
        }

        work.AddRange(deployment.Endpoints.Where(each => each.Service == service).Select(async endpoint =>
        {
            using Connection client = await endpoint.LogInAsync(deadline);
            await Task.WhenAll(ClientJobs(endpoint).Select(job => job.Attempt(client, deadline)));
        }));
        await Task.WhenAll(work).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Requires each member to finish a compaction after the given revision, and all to have the same data.</summary>
    public async Task CompactAndCompareAsync(long revision)
    {
        foreach (Endpoint member in deployment.Members)
        {
            int attempts = 0;
            await deployment.RequireAsync("compaction", member.Name, async deadline =>
            {
                revision = attempts++ == 0 ? revision + 1 : await member.PutAsync("mark", deadline);
                await member.Calls.Kv.CompactAsync(new CompactionRequest { Revision = revision, Physical = true },
                    deadline: deadline);
                RpcException refusal =
                    await Assert.ThrowsAsync<RpcException>(() => member.GetAsync("mark", deadline, revision - 1));
                Assert.Equal(StatusCode.OutOfRange, refusal.StatusCode);
            });
        }

        await deployment.RequireAsync("equal hashes", "m1, m2, m3", _ => deployment.Cluster.AssertEqualHashesAsync());
    }

    private (string Name, Func<Connection, DateTime, Task> Attempt)[] ClientJobs(Endpoint endpoint) =>
    [
        ("list", ListAsync), ("renewal", RenewAsync),
        ("write and new watch", (client, deadline) => WriteAndWatchAsync(client, Endpoint.Bytes(endpoint.Name), deadline)),
    ];

    private static async Task ListAsync(Connection client, DateTime deadline)
    {
        const string Prefix = Deployment.ListedPrefix;
        var list = new RangeRequest { Key = Endpoint.Bytes(Prefix), RangeEnd = Endpoint.EndOf(Prefix) };
        Assert.Equal(Deployment.KeysPerTransaction, (await client.Kv.RangeAsync(list, deadline: deadline)).Kvs.Count);
    }

    private static async Task WriteAndWatchAsync(Connection client, ByteString key, DateTime deadline)
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch = client.Watches.Watch(deadline: deadline);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = key } });
        Assert.True(await watch.ResponseStream.MoveNext() && !watch.ResponseStream.Current.Canceled, "the watch was refused");
        PutResponse put = await client.Kv.PutAsync(new PutRequest { Key = key }, deadline: deadline);
        Assert.True(await watch.ResponseStream.MoveNext(), "the watch has ended");
        Assert.Contains(put.Header.Revision, watch.ResponseStream.Current.Events.Select(change => change.Kv.ModRevision));
    }

    private async Task RenewAsync(Connection client, DateTime deadline)
    {
        using AsyncDuplexStreamingCall<LeaseKeepAliveRequest, LeaseKeepAliveResponse> renewal =
            client.Leases.LeaseKeepAlive(deadline: deadline);
        await renewal.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = _oldLease });
        Assert.True(await renewal.ResponseStream.MoveNext(), "the stream has ended");
        Assert.Equal(LongTtl, renewal.ResponseStream.Current.TTL);
    }

    private static async Task<long> GrantAsync(Endpoint member, int ttl, DateTime deadline) =>
        (await member.Calls.Leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = ttl }, deadline: deadline)).ID;

    private async Task ExpireAsync(Endpoint leader)
    {
        await deployment.RequireAsync("lease", leader.Name,
            async deadline => await leader.PutAsync("leased", deadline, lease: await GrantAsync(leader, ttl: 2, deadline)));
        await deployment.RequireAsync("expiry", leader.Name,
            async deadline => Assert.Empty((await leader.GetAsync("leased", deadline)).Kvs));
    }

    private async Task BackUpAsync()
    {
        long revision = await deployment.MarkAsync();
        await deployment.RequireAsync("backup", "backup", async _ =>
            Assert.InRange((await deployment.Backup.ListAsync()).LastOrDefault().To, revision, long.MaxValue));
    }

    private async Task ReloadCertificateAsync(Endpoint member)
    {
        Host host = member.Service.Host;
        using X509Certificate2 issued = deployment.IssueCertificate(member.Service);
        await deployment.RequireAsync("certificate reload", member.Name, async deadline =>
        {
            using var limit = new CancellationTokenSource(deadline - DateTime.UtcNow);
            await using var tls = new SslStream(
                await NamespaceSockets.ConnectAsync(host.NetworkNamespace!, new DnsEndPoint(host.Address, 2379), limit.Token));
            await tls.AuthenticateAsClientAsync(new SslClientAuthenticationOptions
            {
                TargetHost = host.Address,
                ClientCertificateContext = host.ClientTls!.ClientCertificateContext,
                CertificateChainPolicy = host.ClientTls.CertificateChainPolicy,
                AllowTlsResume = false,
            }, limit.Token);
            Assert.Equal(issued.Thumbprint, tls.RemoteCertificate!.GetCertHashString());
        });
        await deployment.RequireAsync("certificate metrics", member.Name, async _ => Assert.Contains(
            new DateTimeOffset(issued.NotAfter).ToUnixTimeSeconds(), Expiries().Matches(await member.PageAsync("/metrics"))
                .Select(match => (long)double.Parse(match.Groups[1].Value, CultureInfo.InvariantCulture))));
    }

    /// <summary>Members log a request that they fail to apply, such as the deletion of an unknown role.</summary>
    private static async Task CauseWarningAsync(Endpoint member, string text, DateTime deadline) =>
        await Assert.ThrowsAsync<RpcException>(async () =>
            await member.Calls.Auth.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = text }, deadline: deadline));

    /// <param name="log">The extension of the file that must get a new text.</param>
    private Task RecordAsync(Endpoint member, string log, Func<string, DateTime, Task> cause)
    {
        string text = $"{Guid.NewGuid():N}", path = $"{deployment.Folder}/{member.Name}.{log}";
        return deployment.RequireAsync(log, member.Name, async deadline =>
        {
            await cause(text, deadline);
            Assert.True((await File.ReadAllBytesAsync(path)).AsSpan().IndexOf(Endpoint.Bytes(text).Span) >= 0,
                $"{path} gets no new lines");
        });
    }

    /// <summary>A member dials two streams to each peer. Without them Raft still works, but slowly.</summary>
    private static void AssertPeerStreams(Endpoint member)
    {
        int open = StreamChanges().Matches(member.Service.Program.Output).GroupBy(match => match.Groups[2].Value)
            .Count(changes => changes.Last().Groups[1].Value == "established");
        Assert.True(open == 4, $"its log shows {open} of 4 streams as established");
    }

    [GeneratedRegex("""(established|lost) TCP streaming [^"]*","stream-reader-type"(.*?"remote-peer-id":"\w+)""")]
    private static partial Regex StreamChanges();

    [GeneratedRegex(@"quorate_certificate_expiry_timestamp_seconds\{.*\} (\S+)")]
    private static partial Regex Expiries();
}
