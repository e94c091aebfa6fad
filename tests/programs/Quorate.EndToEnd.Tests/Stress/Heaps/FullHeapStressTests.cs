using System.Diagnostics;
using Grpc.Core;
using Quorate.EndToEnd.Tests.Processes;
using Quorate.Protocol;
using Quorate.Tests.Aging;

namespace Quorate.EndToEnd.Tests.Stress.Heaps;

/// <summary>
/// Grows one thing until the cluster refuses writes, and then does all maintenance. Consecutive seeds take the
/// <see cref="Growth.Kinds"/> in turn. QUORATE_FIRST_SEED and QUORATE_SEEDS select them, and QUORATE_CONTAINER_MIB the memory.
/// </summary>
[Interop]
[Collection(typeof(RunsAlone))]
public sealed class FullHeapStressTests(ITestOutputHelper output) : IAsyncDisposable
{
    private readonly SmallCluster _cluster = new((ClusterStressTests.Setting("QUORATE_CONTAINER_MIB") ?? 256L) << 20);
    private readonly Stopwatch _clock = Stopwatch.StartNew();

    public static TheoryData<int> Seeds => [.. Enumerable.Range(ClusterStressTests.Setting("QUORATE_FIRST_SEED") ?? 0,
        ClusterStressTests.Setting("QUORATE_SEEDS") ?? TestSize.Of(2, Growth.Kinds.Count))];

    private static RangeRequest AllKeys =>
        new() { Key = Endpoint.Bytes(Growth.Prefix), RangeEnd = Endpoint.EndOf(Growth.Prefix) };

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task A_cluster_whose_memory_is_full_survives_all_maintenance_and_takes_writes_after_a_deletion(int seed)
    {
        Random random = ClusterStressTests.RandomFrom(seed);

        // Each round of the kinds shifts this by one, so that each kind meets each past.
        Past?[] pasts = [Past.Recovered, null, new Past((1L << 36) - 1000, uint.MaxValue - 1, uint.MaxValue - 1000)];
        Past? past = pasts[((seed % Growth.Kinds.Count) + (seed / Growth.Kinds.Count)) % pasts.Length];
        await _cluster.StartAsync(past);
        ClusterMember[] members = [.. _cluster.Members];
        random.Shuffle(members);
        Host host = members[0].Host;
        (string kind, Func<Growth, Task> fill) = Growth.Kinds[seed % Growth.Kinds.Count];
        var growth = new Growth(_cluster, random);
        using (growth)
        {
            await StepAsync(kind, () => fill(growth));
        }

        RangeResponse full = await CountAsync();
        output.WriteLine($"choices [{string.Join(", ", growth.Choices)}]: {full.Count} keys, {growth.Leases} leases");
        await StepAsync("restart", async () =>
        {
            await Task.WhenAll(members.Select(member => _cluster.StopAsync(member, kills: random.Next(2) == 0)));
            Array.ForEach(members, member => member.Restart());
            Assert.Equal(full.Count, (await CountAsync()).Count);
        });
        await StepAsync("lease lists", () => Task.WhenAll(members.Select(member => ListLeasesAsync(member.Host))));
        await StepAsync("snapshot", () => SendSnapshotAsync(members[1], host, keepsWriting: random.Next(3) == 0));
        await StepAsync("replacement", async () =>
        {
            await _cluster.ReplaceAsync(members[2], host);
            Assert.Equal(full.Count, (await CountAsync()).Count);
        });
        await StepAsync("backup", () => _cluster.BackUpAsync(full.Header.Revision));
        await StepAsync("compaction", () => CompactAsync(host, 1 + random.NextInt64(past?.Revision ?? 0, full.Header.Revision)));
        await StepAsync("defragmentation",
            () => _cluster.RequireAsync(host, async calls => await calls.Maintenance.DefragmentAsync(new())));
        await StepAsync("expiry", () => _cluster.UntilAsync(host,
            async calls => !(await calls.Leases.LeaseLeasesAsync(new())).Leases.Any(lease => growth.Expires((int)lease.ID))));
        await StepAsync("deletion", () => DeleteAsync(host, growth, pageSize: random.Next(3) == 0 ? 1000 : null));
        RangeResponse empty = await CountAsync();
        Assert.Equal(0, empty.Count);
        await StepAsync("late watcher", () => WatchDeletionAsync(members[1].Host, full));
        await StepAsync("backup", () => _cluster.BackUpAsync(empty.Header.Revision));
        await StepAsync("compaction", () => CompactAsync(host, empty.Header.Revision));
        await StepAsync("write",
            () => _cluster.RequireAsync(_cluster.Proxy, async calls => await calls.Kv.PutAsync(new() { Key = AllKeys.Key })));
        Assert.Equal(1, (await CountAsync()).Count);
    }

    /// <summary>With a tenth of the keys deleted, the puts are throttled. With three tenths, they are just not.</summary>
    [Theory]
    [InlineData("1a", 45)]
    [InlineData("4d", 360)]
    public async Task A_cluster_whose_memory_is_nearly_full_takes_concurrent_puts_of_the_largest_values(string deleted, int puts)
    {
        await _cluster.StartAsync(Past.Recovered);
        Host host = _cluster.Members[0].Host;
        using var growth = new Growth(_cluster, ClusterStressTests.RandomFrom(0));
        await growth.PutAsync(length: 1000);
        var part = new DeleteRangeRequest { Key = AllKeys.Key, RangeEnd = Endpoint.Bytes($"{Growth.Prefix}{deleted}") };
        await _cluster.RequireAsync(host, async calls => await calls.Kv.DeleteRangeAsync(part));
        RangeResponse before = await CountAsync();
        await CompactAsync(host, before.Header.Revision);

        // This watcher never reads its events.
        using Connection watching = await SmallCluster.ConnectAsync(host);
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = watching.Watches.Watch();
        await stream.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = AllKeys.Key, RangeEnd = AllKeys.RangeEnd } });
        Assert.True(await stream.ResponseStream.MoveNext().WaitAsync(TimeSpan.FromMinutes(1)));
        Assert.True(stream.ResponseStream.Current is { Created: true, Canceled: false });
        await Growth.RepeatAsync(puts, number => _cluster.RequireAsync(_cluster.Members[number % 3].Host, async calls =>
            await calls.Kv.PutAsync(new()
            {
                Key = Endpoint.Bytes($"{Growth.Prefix}{number}"),
                Value = Endpoint.Bytes(new string('v', 1_000_000 + (number * 540_000 / puts))),
            })), callers: 30);
        await SendSnapshotAsync(_cluster.Members[1], host, keepsWriting: true);

        Assert.Equal(before.Count + puts, (await CountAsync()).Count);
    }

    [Fact]
    public async Task Members_below_the_smallest_supported_size_refuse_writes_instead_of_exiting()
    {
        await using var small = new SmallCluster(128 << 20);
        await small.StartAsync(Past.Recovered);
        using var growth = new Growth(small, ClusterStressTests.RandomFrom(0));

        await growth.PutAsync(length: 1000);

        await small.RequireAsync(small.Members[0].Host, async calls =>
            Assert.InRange((await calls.Kv.RangeAsync(new RangeRequest(AllKeys) { CountOnly = true })).Count, 54_000, 64_000));
        small.AssertRunning();
    }

    private async Task StepAsync(string name, Func<Task> step)
    {
        output.WriteLine($"{_clock.Elapsed.TotalSeconds:f0} s: {name}");
        await step();
        _cluster.AssertRunning();
    }

    /// <summary>Counts the keys, once all members agree on them.</summary>
    private async Task<RangeResponse> CountAsync()
    {
        List<RangeResponse> all = [];
        foreach (ClusterMember member in _cluster.Members)
        {
            await _cluster.RequireAsync(member.Host,
                async calls => all.Add(await calls.Kv.RangeAsync(new RangeRequest(AllKeys) { CountOnly = true })));
        }

        Assert.Single(all.Select(response => (response.Count, response.Header.Revision)).Distinct());
        return all[0];
    }

    /// <summary>Asks for many large responses at once. Each may be refused, but none may exhaust the heap.</summary>
    private Task ListLeasesAsync(Host host) => _cluster.RequireAsync(host, calls => Growth.RepeatAsync(24, async number =>
    {
        try
        {
            Task list = number % 2 == 0 ? calls.Leases.LeaseLeasesAsync(new()).ResponseAsync
                : calls.Leases.LeaseTimeToLiveAsync(new() { ID = 1, Keys = true }).ResponseAsync;
            await list;
        }
        catch (RpcException error) when (error.StatusCode is not (StatusCode.Unavailable or StatusCode.Unauthenticated))
        {
            Assert.Contains("the memory for requests and responses is used up", error.Status.Detail);
        }
    }));

    /// <summary>A stopped member misses more entries than the others keep, so it loads a second index beside its own.</summary>
    /// <param name="keepsWriting">Whether further entries arrive while the member installs the snapshot.</param>
    private async Task SendSnapshotAsync(ClusterMember member, Host other, bool keepsWriting)
    {
        var nothing = new DeleteRangeRequest { Key = Endpoint.Bytes(new string('x', (int)(_cluster.Memory / 2000))) };
        await _cluster.StopAsync(member, kills: true);

        // One round alone fits into the log of a leader whose data leaves some room.
        await WriteAsync();
        await WriteAsync();
        member.Restart();
        await _cluster.UntilPrintedAsync(member, "applying snapshot");
        if (keepsWriting)
        {
            await WriteAsync();
        }

        await CountAsync();

        Task WriteAsync() =>
            _cluster.RequireAsync(other, calls => Growth.RepeatAsync(300, async _ => await calls.Kv.DeleteRangeAsync(nothing)));
    }

    private Task CompactAsync(Host host, long revision) => _cluster.RequireAsync(host, async calls =>
    {
        try
        {
            await calls.Kv.CompactAsync(new() { Revision = revision, Physical = true });
        }
        catch (RpcException error) when (error.Status.Detail == EtcdErrors.Compacted.Message)
        {
            // An earlier attempt has done it.
        }
    });

    private Task DeleteAsync(Host host, Growth growth, int? pageSize) => _cluster.RequireAsync(host, async calls =>
    {
        // This watcher never reads its events.
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = calls.Watches.Watch();
        await stream.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = AllKeys.Key, RangeEnd = AllKeys.RangeEnd } });
        await stream.ResponseStream.MoveNext();
        await Growth.RepeatAsync(growth.Leases, number => growth.Expires(1 + number) ? Task.CompletedTask
            : Growth.AllowRepetitionAsync(calls.Leases.LeaseRevokeAsync(new() { ID = 1 + number })), Growth.ManyCallers);
        await Parallel.ForEachAsync(growth.Names, new ParallelOptions { MaxDegreeOfParallelism = 8 }, async (name, _) =>
        {
            await Growth.AllowRepetitionAsync(calls.Auth.UserDeleteAsync(new() { Name = name }));
            await Growth.AllowRepetitionAsync(calls.Auth.RoleDeleteAsync(new() { Role = name }));
        });

        var rest = new RangeRequest(AllKeys) { KeysOnly = true, Limit = pageSize ?? 0 };
        while (pageSize is not null && await calls.Kv.RangeAsync(rest) is { More: true } page)
        {
            await calls.Kv.DeleteRangeAsync(new() { Key = rest.Key, RangeEnd = rest.Key = page.Kvs[^1].Key });
        }

        await calls.Kv.DeleteRangeAsync(new() { Key = rest.Key, RangeEnd = rest.RangeEnd });
    });

    private Task WatchDeletionAsync(Host host, RangeResponse full) => _cluster.RequireAsync(host, async calls =>
    {
        using AsyncDuplexStreamingCall<WatchRequest, WatchResponse> stream = calls.Watches.Watch();
        var watch = new WatchCreateRequest { Key = AllKeys.Key, RangeEnd = AllKeys.RangeEnd, Fragment = true };
        await stream.RequestStream.WriteAsync(new() { CreateRequest = new(watch) { StartRevision = full.Header.Revision + 1 } });
        long events = 0;
        while (events < full.Count && await stream.ResponseStream.MoveNext() && !stream.ResponseStream.Current.Canceled)
        {
            events += stream.ResponseStream.Current.Events.Count;
        }

        Assert.Equal(full.Count, events);
    });
}
