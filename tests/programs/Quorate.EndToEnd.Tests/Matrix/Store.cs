using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>
/// The test's own access to the data, as root through any member. It keeps changing the key that all watch, and compacting.
/// </summary>
internal sealed class Store : IAsyncDisposable
{
    private static readonly ByteString s_busy = ByteString.CopyFromUtf8("/busy");

    private readonly PeriodicTimer _pace = new(TimeSpan.FromMilliseconds(200));
    private readonly PeriodicTimer _compactionPace = new(TimeSpan.FromMilliseconds(300));
    private readonly Connection[] _connections;
    private readonly Task _writing;
    private int _current;
    private long _compacted;

    /// <param name="watched">Returns the version of the busy key that all busy watches have reached.</param>
    public Store(IEnumerable<BedHost> servers, BedCertificates certificates, Func<long> watched)
    {
        (string ca, string certificate, string key) = certificates.FilesOf("root");
        X509Certificate2Collection chain = [];
        chain.ImportFromPemFile(certificate);
        var tls = new SslClientAuthenticationOptions
        {
            ClientCertificateContext = SslStreamCertificateContext.Create(
                X509Certificate2.CreateFromPemFile(certificate, key), chain, offline: true),
            CertificateChainPolicy = new()
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                CustomTrustStore = { X509CertificateLoader.LoadCertificateFromFile(ca) },
                RevocationMode = X509RevocationMode.NoCheck,
            },

            // The bed's names do not resolve in this process.
            RemoteCertificateValidationCallback = (_, _, _, errors) => errors == SslPolicyErrors.RemoteCertificateNameMismatch,
        };
        _connections =
            [.. servers.Select(host => new Connection(host.Link with { ClientTls = tls }, $"https://{host.IPv4}:2379"))];
        _writing = Task.WhenAll(KeepBusyAsync(), KeepCompactingAsync(watched));
    }

    private static CallOptions Soon => new(deadline: Connection.Within(5));

    public Task WriteBusyKeyAsync(int bytes) =>
        CallAsync(to => to.Kv.PutAsync(new() { Key = s_busy, Value = ByteString.CopyFrom(new byte[bytes]) }, Soon));

    public Task PutAsync(string key, string value) => CallAsync(to =>
        to.Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(value) }, Soon));

    public Task DeleteAsync(ByteString key) => CallAsync(to => to.Kv.DeleteRangeAsync(new() { Key = key }, Soon));

    /// <summary>Changes the key that is watched idly, and returns its new version.</summary>
    public async Task<long> WriteIdleKeyAsync() =>
        ((await CallAsync(to => to.Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8("/idle"), PrevKv = true }, Soon)))
            .PrevKv?.Version ?? 0) + 1;

    /// <summary>Adds a key to the queue of a lock. Unlike those of applications, it has itself as its value.</summary>
    public async Task QueueForLockAsync(string prefix)
    {
        long lease = (await CallAsync(to => to.Leases.LeaseGrantAsync(new() { TTL = 86_400 }, Soon))).ID;
        ByteString key = ByteString.CopyFromUtf8($"{prefix}{lease:x}");
        await CallAsync(to => to.Kv.PutAsync(new() { Key = key, Value = key, Lease = lease }, Soon));
    }

    /// <summary>Returns the test's key in the queue of a lock, if that holds the lock and an application waits for it.</summary>
    public async Task<ByteString?> FindAwaitedKeyAsync(string prefix) =>
        (await ReadPrefixAsync(prefix)).Kvs.OrderBy(pair => pair.CreateRevision).ToArray() is [var held, _, ..]
        && held.Value == held.Key ? held.Key : null;

    /// <summary>Waits until all that has been written so far is compacted.</summary>
    public async Task AwaitCompactionAsync()
    {
        (long revision, _) = await ReadBusyKeyAsync();
        await Eventually.HoldsAsync(() => Volatile.Read(ref _compacted) > revision || _writing.IsFaulted,
            () => $"revision {revision} is not compacted");
    }

    /// <summary>Writes the keys that Go's application lists.</summary>
    public Task WriteListedKeysAsync() => Task.WhenAll(Enumerable.Range(0, 40).Select(number => CallAsync(to => to.Kv.PutAsync(
        new() { Key = ByteString.CopyFromUtf8($"/list/{number}"), Value = ByteString.CopyFrom(new byte[10_000]) }, Soon))));

    public Task WriteUnwatchedKeyAsync(int times) =>
        Parallel.ForAsync(0, times, new ParallelOptions { MaxDegreeOfParallelism = 50 }, async (_, _) =>
            await CallAsync(to => to.Kv.PutAsync(new() { Key = ByteString.CopyFromUtf8("unwatched") }, Soon)));

    public async Task<(long Revision, long Version)> ReadBusyKeyAsync()
    {
        RangeResponse response = await CallAsync(to => to.Kv.RangeAsync(new() { Key = s_busy, KeysOnly = true }, Soon));
        return (response.Header.Revision, response.Kvs[0].Version);
    }

    /// <summary>Returns the time to live of the lock with a prefix, or -1 if nobody holds it.</summary>
    public async Task<long> SecondsLeftAsync(string prefix) => (await ReadPrefixAsync(prefix)).Kvs is [var held]
        ? (await CallAsync(to => to.Leases.LeaseTimeToLiveAsync(new() { ID = held.Lease }, Soon))).TTL
        : -1;

    /// <summary>Returns the IDs of the members in hexadecimal by their names, and the name of the leader.</summary>
    public async Task<(Dictionary<string, string> Ids, string Leader)> ReadMembersAsync()
    {
        MemberListResponse list = await CallAsync(to => to.Cluster.MemberListAsync(new() { Linearizable = true }, Soon));
        ulong leader = (await CallAsync(to => to.Maintenance.StatusAsync(new(), Soon))).Leader;
        return (list.Members.ToDictionary(member => member.Name, member => $"{member.ID:x}"),
            list.Members.Single(member => member.ID == leader).Name);
    }

    public async ValueTask DisposeAsync()
    {
        _pace.Dispose();
        _compactionPace.Dispose();
        await _writing;
        Array.ForEach(_connections, connection => connection.Dispose());
    }

    private async Task KeepBusyAsync()
    {
        while (await _pace.WaitForNextTickAsync())
        {
            await WriteBusyKeyAsync(20_000);
        }
    }

    /// <summary>
    /// Compacts as far as the slowest busy watch has come. A fixed delay would end that watch whenever the machine is slow.
    /// </summary>
    private async Task KeepCompactingAsync(Func<long> watched)
    {
        (long Revision, long Version) next = default;
        while (await _compactionPace.WaitForNextTickAsync())
        {
            if (watched() < next.Version)
            {
                continue;
            }

            // A call that was repeated finds its revision compacted already.
            await CallAsync(to => to.Kv.CompactAsync(new() { Revision = next.Revision }, Soon), done: StatusCode.OutOfRange);
            Volatile.Write(ref _compacted, next.Revision);
            next = (await ReadPrefixAsync("/busy")).Kvs.Select(pair => (pair.ModRevision, pair.Version)).FirstOrDefault();
        }
    }

    private Task<RangeResponse> ReadPrefixAsync(string prefix) => CallAsync(to => to.Kv.RangeAsync(
        new() { Key = ByteString.CopyFromUtf8(prefix), RangeEnd = ByteString.CopyFromUtf8($"{prefix}~") }, Soon));

    /// <param name="done">The code of an error that counts as success. There is no response then.</param>
    private async Task<T> CallAsync<T>(Func<Connection, AsyncUnaryCall<T>> call, StatusCode done = StatusCode.OK)
    {
        T response = default!;
        string cause = "";
        await Eventually.HoldsAsync(async () =>
        {
            int member = _current;
            try
            {
                response = await call(_connections[member]);
                return true;
            }
            catch (RpcException error)
            {
                (_current, cause) = ((member + 1) % _connections.Length, error.Message);
                return error.StatusCode == done;
            }
        }, () => cause);
        return response;
    }
}
