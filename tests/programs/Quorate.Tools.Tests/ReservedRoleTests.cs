using Google.Protobuf;
using Grpc.Core;
using Quorate.Client;
using Quorate.Client.Members;
using Quorate.Protocol;
using Quorate.Testing;

namespace Quorate.Tools.Tests;

/// <summary>The user "job" has all reserved roles, of which quorate-backup is an older role that may write under /w/.</summary>
public sealed class ReservedRoleTests : IAsyncLifetime
{
    private EtcdTestCluster _cluster = null!;
    private EtcdClient _root = null!;
    private EtcdClient _job = null!;

    public async ValueTask InitializeAsync()
    {
        _cluster = await EtcdTestCluster.StartAsync(configure: options => options.Flags["bcrypt-cost"] = "4");
        EtcdClientOptions options = Patient.Options with { Endpoints = _cluster.Endpoints };
        await using var open = new EtcdClient(options);
        await open.AddUserAsync("root", "p");
        await open.GrantRoleAsync("root", "root");
        await open.AddUserAsync("job", "p");
        foreach (string role in (string[])["quorate-observer", "quorate-backup", "quorate-maintainer"])
        {
            await open.AddRoleAsync(role);
            await open.GrantRoleAsync("job", role);
        }

        await open.GrantPermissionAsync("quorate-backup", KeyRange.Prefix("/w/"), false, true);
        await open.PutAsync("/secret", "1");
        await open.EnableAuthAsync();
        _root = new(options with { User = "root", Password = "p" });
        _job = new(options with { User = "job", Password = "p" });
    }

    public async ValueTask DisposeAsync()
    {
        await _job.DisposeAsync();
        await _root.DisposeAsync();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task All_reserved_roles_together_do_not_pass_for_root()
    {
        await _root.CallAsync(RootRoleCheck.Start, isRead: true);
        await AssertDeniedAsync(_job.CallAsync(RootRoleCheck.Start, isRead: true));
    }

    /// <summary>Members of Go etcd refuse these entries, so applying one here would make the members diverge.</summary>
    [Fact]
    public async Task Granted_permissions_count_in_a_log_entry_but_the_backup_role_does_not()
    {
        ByteString secret = ByteString.CopyFromUtf8("/secret");
        ByteString own = ByteString.CopyFromUtf8("/w/key");
        var put = new RequestOp { RequestPut = new() { Key = own } };
        var read = new RequestOp { RequestRange = new() { Key = secret } };
        var compare = new Protocol.Compare { Key = secret, Version = 1 };

        await CommitAsync(new() { Success = { put } });
        await CommitAsync(new() { Compare = { compare }, Success = { read } });

        await AssertDeniedAsync(CommitAsync(new() { Success = { put, read } }));
        await AssertDeniedAsync(CommitAsync(new() { Compare = { compare }, Success = { put } }));
        await AssertDeniedAsync(_job.CallAsync((calls, options) =>
            new KV.KVClient(calls).PutAsync(new() { Key = own, PrevKv = true }, options), isRead: false));
        await AssertDeniedAsync(_job.CallAsync((calls, options) =>
            new KV.KVClient(calls).DeleteRangeAsync(new() { Key = own, PrevKv = true }, options), isRead: false));

        Task CommitAsync(TxnRequest request) =>
            _job.CallAsync((calls, options) => new KV.KVClient(calls).TxnAsync(request, options), isRead: false);
    }

    [Fact]
    public async Task A_watch_outlasts_other_changes_and_ends_with_the_backup_role()
    {
        await using IAsyncEnumerator<WatchBatch> watch =
            _job.WatchAsync(KeyRange.All, new() { StartRevision = 1 }).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        await _root.RevokeRoleAsync("job", "quorate-observer");
        await _root.PutAsync("/secret", "2");
        Assert.True(await watch.MoveNextAsync());

        await _root.RevokeRoleAsync("job", "quorate-backup");

        await AssertDeniedAsync(watch.MoveNextAsync().AsTask().WaitAsync(TimeSpan.FromMinutes(1)));
        await AssertDeniedAsync(_job.GetAsync("/secret"));
    }

    private static async Task AssertDeniedAsync(Task call) =>
        Assert.Equal(StatusCode.PermissionDenied, (await Assert.ThrowsAsync<EtcdException>(() => call)).Code);
}
