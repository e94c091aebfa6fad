using System.Collections.Immutable;
using Google.Protobuf;
using Quorate.Client;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Server.Hosting;

namespace Quorate.EndToEnd.Tests.Backups;

/// <summary>
/// Runs a single member inside the test process and makes random changes to its data. The expected state is tracked in a model
/// instead of being read back from the member.
/// </summary>
internal sealed class ModelledCluster(Random random, Timeline timeline, Action<string> log) : IAsyncDisposable
{
    public const string Name = "m1";
    public const string Token = "etcd-cluster";

    private readonly Host _host = Host.Loopback();
    private EtcdServer? _server;
    private EtcdClient? _client;
    private long _numbers;
    private long _compacted;

    public string PeerUrl => _host.PeerUrl;

    public string DataDirectory { get; private set; } = "";

    public EtcdClientOptions Options => OptionsFor(_host.ClientUrl);

    private ClusterState State => timeline.Last.State;

    private EtcdClient Client => _client!;

    public static EtcdClientOptions OptionsFor(string endpoint) => new()
    {
        Endpoints = [endpoint],
        User = "root",
        Password = ClusterState.Passwords[0],
        CallTimeout = TimeSpan.FromMinutes(1),
    };

    /// <summary>Stops the member, and starts a new cluster with the same addresses and IDs on the given data directory.</summary>
    /// <param name="state">The state that the data directory contains.</param>
    public async Task ReplaceAsync(string directory, ClusterState state)
    {
        await DisposeAsync();
        timeline.BeginCluster(state);
        DataDirectory = directory;
        _server = await EtcdServer.StartAsync(new EtcdServerOptions
        {
            Name = Name,
            DataDirectory = directory,
            ListenClientUrls = [_host.ClientUrl],
            ListenPeerUrls = [_host.PeerUrl],
            Flags = { ["bcrypt-cost"] = "4", ["unsafe-no-fsync"] = "true" },
        });
        (_client, _compacted) = (new EtcdClient(Options), state.Revision);
    }

    /// <summary>Puts up to three keys in one revision, some with a lease.</summary>
    public async Task PutAsync()
    {
        long revision = State.Revision + 1;
        var request = new TxnRequest();
        var keys = State.Keys.ToBuilder();
        foreach (string key in Enumerable.Range(0, random.Next(1, 4)).Select(_ => $"{Prefix()}{random.Next(4)}").Distinct())
        {
            long lease = random.Next(2) == 0 && !State.Leases.IsEmpty ? AnyLease() : 0;
            ClusterState.Pair? old = keys.GetValueOrDefault(key);
            keys[key] = new($"#{++_numbers}", old?.Created ?? revision, revision, (old?.Version ?? 0) + 1, lease);
            var put = new PutRequest { Key = ByteString.CopyFromUtf8(key), Value = ByteString.CopyFromUtf8(keys[key].Value) };
            put.Lease = lease;
            request.Success.Add(new RequestOp { RequestPut = put });
        }

        Record($"put {string.Join(' ', keys.Where(pair => pair.Value.Modified == revision))}",
            State with { Revision = revision, Keys = keys.ToImmutable() });
        TxnResponse response = await Client.CallAsync(
            (calls, options) => new KV.KVClient(calls).TxnAsync(request, options), isRead: false);
        Assert.Equal(revision, response.Header.Revision);
    }

    public async Task DeleteAsync()
    {
        string prefix = random.Next(3) == 0 ? Prefix() : $"{Prefix()}{random.Next(4)}";
        Record($"delete {prefix}", Without(pair => pair.Key.StartsWith(prefix, StringComparison.Ordinal)));
        await Client.DeleteAsync(KeyRange.Prefix(prefix));
    }

    /// <summary>Grants or revokes a random lease. Revoking stands in for expiry, which never happens during the test.</summary>
    public async Task ChangeLeasesAsync()
    {
        if (State.Leases.Count > random.Next(1, 4))
        {
            long id = AnyLease();
            Record($"revoke {id}", Without(pair => pair.Value.Lease == id) with { Leases = State.Leases.Remove(id) });
            await Client.RevokeLeaseAsync(id);
        }
        else
        {
            (long id, long seconds) = (++_numbers, random.Next(10_000, 20_000));
            Record($"grant {id} for {seconds} s", State with { Leases = State.Leases.Add(id, seconds) });
            await Client.GrantLeaseAsync(TimeSpan.FromSeconds(seconds), id);
        }
    }

    public async Task ChangeAccountsAsync()
    {
        (string user, string role, string prefix) = ($"u{random.Next(2)}", $"r{random.Next(2)}", Prefix());
        string password = ClusterState.Passwords[random.Next(ClusterState.Passwords.Count)];
        string ofUser = $"user {user}", ofRole = $"role {role}";
        string grant = $"{ofUser} has {role}", permission = $"{ofRole} may use {prefix}";
        await (random.Next(7) switch
        {
            0 => SwitchAuthenticationAsync(),
            < 5 when !Has(ofUser) =>
                ChangeAsync([ofUser, $"{ofUser} password {password}"], null, () => Client.AddUserAsync(user, password)),
            1 => ChangeAsync([], ofUser, () => Client.DeleteUserAsync(user)),
            2 or 3 => ChangeAsync([$"{ofUser} password {password}"], $"{ofUser} password",
                () => Client.ChangePasswordAsync(user, password)),
            _ when !Has(ofRole) => ChangeAsync([ofRole], null, () => Client.AddRoleAsync(role)),
            4 when Has(grant) => ChangeAsync([], grant, () => Client.RevokeRoleAsync(user, role)),
            4 => ChangeAsync([grant], null, () => Client.GrantRoleAsync(user, role)),
            5 => ChangeAsync([permission], null, () => Client.GrantPermissionAsync(role, KeyRange.Prefix(prefix), true, true)),
            _ => ChangeAsync([], role, () => Client.DeleteRoleAsync(role)),
        });
    }

    /// <param name="kept">The number of revisions before the current one that stay readable.</param>
    public async Task CompactAsync(int kept)
    {
        if (State.Revision - kept > _compacted)
        {
            log($"compact {_compacted = State.Revision - kept}");
            await Client.CompactAsync(_compacted, isPhysical: true);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_client?.DisposeAsync() ?? default);
        await (_server?.DisposeAsync() ?? default);
        (_client, _server) = (null, null);
    }

    private async Task SwitchAuthenticationAsync()
    {
        if (!Has("user root"))
        {
            await ChangeAsync(["user root", $"user root password {Options.Password}"], null,
                () => Client.AddUserAsync("root", Options.Password));
        }

        if (!Has("user root has root"))
        {
            await ChangeAsync(["user root has root"], null, () => Client.GrantRoleAsync("root", "root"));
        }

        await (Has(ClusterState.AuthEnabled)
            ? ChangeAsync([], ClusterState.AuthEnabled, () => Client.DisableAuthAsync())
            : ChangeAsync([ClusterState.AuthEnabled], null, () => Client.EnableAuthAsync()));
    }

    /// <param name="removed">
    /// The model describes users and roles as strings, such as "user root has root". Every string that contains this text is
    /// removed.
    /// </param>
    private Task ChangeAsync(string[] added, string? removed, Func<Task> call)
    {
        ImmutableSortedSet<string> facts = State.Accounts;
        facts = facts.Except(facts.Where(fact => removed is not null && fact.Contains(removed, StringComparison.Ordinal)));
        Record($"accounts: remove {removed ?? "nothing"}; add {string.Join(", ", added)}",
            State with { Accounts = facts.Union(added) });
        return call();
    }

    private ClusterState Without(Func<KeyValuePair<string, ClusterState.Pair>, bool> isDeleted)
    {
        string[] keys = [.. State.Keys.Where(isDeleted).Select(pair => pair.Key)];
        return keys.Length == 0 ? State : State with { Revision = State.Revision + 1, Keys = State.Keys.RemoveRange(keys) };
    }

    private void Record(string change, ClusterState next)
    {
        log($"{change} -> revision {next.Revision}");
        timeline.Add(next);
    }

    private bool Has(string fact) => State.Accounts.Contains(fact);

    private string Prefix() => $"{"abc"[random.Next(3)]}/";

    private long AnyLease() => State.Leases.Keys.ElementAt(random.Next(State.Leases.Count));
}
