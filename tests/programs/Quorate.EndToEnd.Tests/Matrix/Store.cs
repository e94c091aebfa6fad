using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Hosts;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;

namespace Quorate.EndToEnd.Tests.Matrix;

/// <summary>The test's own access to the data, as root through any member. It keeps changing the key that all watch.</summary>
internal sealed class Store : IAsyncDisposable
{
    private static readonly ByteString s_busy = ByteString.CopyFromUtf8("/busy");

    private readonly PeriodicTimer _pace = new(TimeSpan.FromMilliseconds(200));
    private readonly Connection[] _connections;
    private readonly Task _writing;
    private int _current;

    public Store(IEnumerable<BedHost> servers, BedCertificates certificates)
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
        _writing = KeepBusyAsync();
    }

    private static CallOptions Soon => new(deadline: Connection.Within(5));

    public Task WriteBusyKeyAsync(int bytes) =>
        CallAsync(to => to.Kv.PutAsync(new() { Key = s_busy, Value = ByteString.CopyFrom(new byte[bytes]) }, Soon));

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
    public async Task<long> SecondsLeftAsync(string prefix)
    {
        var range = new RangeRequest { Key = ByteString.CopyFromUtf8(prefix), RangeEnd = ByteString.CopyFromUtf8($"{prefix}~") };
        return (await CallAsync(to => to.Kv.RangeAsync(range, Soon))).Kvs is [var held]
            ? (await CallAsync(to => to.Leases.LeaseTimeToLiveAsync(new() { ID = held.Lease }, Soon))).TTL
            : -1;
    }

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

    private async Task<T> CallAsync<T>(Func<Connection, AsyncUnaryCall<T>> call)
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
                return false;
            }
        }, () => cause);
        return response;
    }
}
