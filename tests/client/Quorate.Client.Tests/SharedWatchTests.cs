using System.Collections.Concurrent;
using Grpc.Core;
using Grpc.Core.Interceptors;
using Microsoft.Extensions.Time.Testing;

namespace Quorate.Client.Tests;

/// <summary>Watches that share a stream to a real member do not hinder each other.</summary>
public sealed class SharedWatchTests : MemberTests
{
    /// <summary>The tenant header of each watch stream that was opened.</summary>
    private readonly ConcurrentQueue<string> _streams = [];

    /// <summary>The clock stands still, so that no stream is replaced for being slow.</summary>
    private EtcdClientOptions Counted => Etcd.Options with
    {
        WrapHandler = inner => new StreamCounter(_streams) { InnerHandler = inner },
        TimeProvider = new FakeTimeProvider(),
        ConnectTimeout = TimeSpan.FromSeconds(60),
    };

    [Fact]
    public async Task Watches_of_all_namespaces_share_one_stream_and_get_only_their_own_events()
    {
        await using var client = new EtcdClient(Counted);
        EtcdWatch[] watches = await Task.WhenAll(Enumerable.Range(0, 300)
            .Select(number => client.InNamespace($"{number}/").StartWatchAsync("k")));
        for (int number = 0; number < watches.Length; number++)
        {
            await Etcd.PutAsync($"{number}/k", $"{number}");
            EtcdPair pair = (await watches[number].FirstAsync()).Events.Single().Pair;
            Assert.Equal(("k", $"{number}"), (pair.KeyText, pair.ValueText));
        }

        Assert.Single(_streams);
        await Eventually.HoldsAsync(() => Server.WatcherCount == 0);
    }

    [Fact]
    public async Task A_watch_that_is_not_read_is_cancelled_at_the_member_and_later_misses_nothing()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 15_000 });
        await using EtcdWatch slow = await client.StartWatchAsync("k"), quick = await client.StartWatchAsync("k");
        await using IAsyncEnumerator<WatchBatch> batches = quick.GetAsyncEnumerator();
        List<long> written = [];
        while (written.Count < 50)
        {
            written.Add(await Etcd.PutAsync("k", new byte[1000]));
            Assert.True(await batches.MoveNextAsync());
        }

        await Eventually.HoldsAsync(() => Server.WatcherCount == 1);
        Assert.Equal(written, await slow.SelectMany(batch => batch.Events).Select(change => change.Pair.ModRevision)
            .Take(written.Count).ToListAsync());
        Assert.Equal(await Etcd.PutAsync("k", ""), await batches.MoveNextAsync() ? batches.Current.Revision : 0);
    }

    /// <summary>Behind HAProxy, a stream that is not read would block the other calls of its connection.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task A_slow_reader_is_cancelled_each_time_instead_of_holding_back_its_stream(int siblings)
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 96_000 });
        await using EtcdWatch? sibling = siblings > 0 ? await client.StartWatchAsync("other") : null;
        await using EtcdWatch slow = await client.StartWatchAsync("k");
        await using IAsyncEnumerator<WatchEvent> events = slow.SelectMany(batch => batch.Events).GetAsyncEnumerator();

        // The first burst fills the watch's share of the limit, and the second exceeds the whole limit.
        foreach (int burst in (int[])[5, 80])
        {
            List<long> written = [];
            while (written.Count < burst)
            {
                written.Add(await Etcd.PutAsync("k", new byte[1000]));
            }

            await Eventually.HoldsAsync(() => Server.WatcherCount == siblings);
            foreach (long revision in written)
            {
                Assert.Equal(revision, await events.MoveNextAsync() ? events.Current.Pair.ModRevision : 0);
            }
        }
    }

    [Fact]
    public async Task Readers_that_fall_behind_in_turn_get_a_limited_number_of_streams()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 96_000 });
        await using EtcdWatch sibling = await client.StartWatchAsync("other");
        for (int number = 0; number < 10; number++)
        {
            // The third event fills the watch's share of the limit, so the fourth makes it leave its stream.
            EtcdWatch slow = await client.StartWatchAsync($"{number}");
            List<long> written = [];
            while (written.Count < 5)
            {
                written.Add(await Etcd.PutAsync($"{number}", new byte[1000]));
            }

            await Eventually.HoldsAsync(() => Server.WatcherCount == 1 + number);
            IAsyncEnumerator<WatchBatch> batches = slow.GetAsyncEnumerator();
            foreach (long revision in written)
            {
                Assert.Equal(revision, await batches.MoveNextAsync() ? batches.Current.Revision : 0);
            }
        }

        // One stream has the settled watch, one the first slow reader, and the other nine watches catch up on the third.
        Assert.Equal((3, 11), (_streams.Count, Server.WatcherCount));
    }

    [Fact]
    public async Task Watches_with_a_start_revision_share_one_stream()
    {
        await using var client = new EtcdClient(Counted);
        var from = new WatchOptions { StartRevision = await Etcd.PutAsync("k", "") };
        await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => client.StartWatchAsync("k", from)));
        Assert.Single(_streams);
    }

    [Fact]
    public async Task No_stream_gets_as_many_bytes_of_requests_as_nginx_allows()
    {
        await using var client = new EtcdClient(Counted);
        await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => client.StartWatchAsync(new string('k', 100_000))));
        Assert.Equal(4, _streams.Count);
    }

    [Fact]
    public async Task Unread_watches_have_one_limit_and_share_a_stream_again_when_they_resume()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 6000 });
        EtcdWatch[] watches = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => client.StartWatchAsync("k")));
        long written = await Etcd.PutAsync("k", new byte[7000]);

        // The revision exceeds the limit, so exactly one watch keeps it.
        await Eventually.HoldsAsync(() => Server.WatcherCount == 1);

        foreach (IAsyncEnumerator<WatchBatch> batches in watches.Select(watch => watch.GetAsyncEnumerator()))
        {
            Assert.True(await batches.MoveNextAsync());
            Assert.Equal(written, batches.Current.Revision);
        }

        // The limit has room for one slow reader with a stream of its own.
        Assert.Equal((3, 100), (_streams.Count, Server.WatcherCount));
    }

    [Fact]
    public async Task An_unread_revision_above_the_limit_outlasts_its_compaction()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 6000 });
        await using EtcdWatch busy = await client.StartWatchAsync("k"), later = await client.StartWatchAsync("later");
        long written = await Etcd.PutAsync("k", new byte[7000]);
        await Etcd.PutAsync("later", "");
        await Etcd.CompactAsync((await later.FirstAsync()).Revision);
        Assert.Equal(written, (await busy.FirstAsync()).Revision);
    }

    [Fact]
    public async Task One_large_unread_message_makes_neither_its_own_reader_nor_another_one_slow()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 300_000 });
        await using EtcdWatch busy = await client.StartWatchAsync(KeyRange.Prefix("k"));
        await using EtcdWatch bystander = await client.StartWatchAsync("k"), later = await client.StartWatchAsync("later");
        await Etcd.PutAsync("k/large", new byte[120_000]);
        long last = 0;
        for (int count = 0; count < 5; count++)
        {
            last = await Etcd.PutAsync("k", "");
        }

        await Etcd.PutAsync("later", "");
        await Etcd.CompactAsync((await later.FirstAsync()).Revision);
        Assert.True(await busy.AnyAsync(batch => batch.Revision == last));
        Assert.True(await bystander.AnyAsync(batch => batch.Revision == last));
    }

    [Fact]
    public async Task A_large_message_is_no_backlog_once_the_reader_has_reached_it()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 300_000 });
        await using EtcdWatch watch = await client.StartWatchAsync("k");
        await using IAsyncEnumerator<WatchBatch> batches = watch.GetAsyncEnumerator();
        await WriteAndReceiveAsync(client, "k", 0, 120_000);
        Assert.True(await batches.MoveNextAsync());

        await Etcd.CompactAsync(await WriteAndReceiveAsync(client, "k", 1, 2, 3));

        foreach (int size in (int[])[120_000, 1, 2, 3])
        {
            Assert.Equal(size, await batches.MoveNextAsync() ? batches.Current.Events.Single().Pair.Value.Length : -1);
        }
    }

    [Fact]
    public async Task Unread_watches_stop_receiving_before_they_displace_large_messages_of_others()
    {
        await using var client = new EtcdClient(Counted with { WatchBufferBytes = 300_000 });
        EtcdWatch[] watches =
            await Task.WhenAll(Enumerable.Range(0, 17).Select(number => client.StartWatchAsync(number < 2 ? "large" : "small")));
        long large = await Etcd.PutAsync("large", new byte[120_000]);

        await Etcd.CompactAsync(await WriteAndReceiveAsync(client, "small", new int[20]));

        Assert.Equal((large, large), ((await watches[0].FirstAsync()).Revision, (await watches[1].FirstAsync()).Revision));
    }

    [Fact]
    public async Task A_revision_above_MaxReceiveBytes_arrives_in_fragments_and_is_one_batch()
    {
        await using var client = new EtcdClient(Counted with { MaxReceiveBytes = 3 << 20 });
        await Task.WhenAll(Enumerable.Range(0, 5).Select(number => Etcd.PutAsync($"k{number}", new byte[900_000])));
        await using EtcdWatch watch = await client.StartWatchAsync(KeyRange.Prefix("k"), new() { WithPrevious = true });
        await Etcd.DeleteAsync(KeyRange.Prefix("k"));
        Assert.Equal(["k0", "k1", "k2", "k3", "k4"], (await watch.FirstAsync()).Events.Select(change => change.Pair.KeyText));
    }

    [Fact]
    public async Task An_event_above_MaxReceiveBytes_ends_only_its_own_watch()
    {
        await using var client = new EtcdClient(Counted with { MaxReceiveBytes = 1000 });
        EtcdWatch[] watches = await Task.WhenAll(Enumerable.Range(0, 20).Select(number => client.StartWatchAsync($"{number}")));
        Task<WatchBatch>[] first = [.. watches.Select(watch => watch.FirstAsync().AsTask())];
        await Etcd.PutAsync("0", new byte[2000]);

        Assert.Equal(StatusCode.ResourceExhausted, (await Assert.ThrowsAsync<EtcdException>(() => first[0])).Code);
        for (int number = 1; number < watches.Length; number++)
        {
            Assert.Equal(await Etcd.PutAsync($"{number}", ""), (await first[number]).Revision);
        }
    }

    [Fact]
    public async Task Watches_share_no_stream_if_an_interceptor_gives_them_different_headers()
    {
        var tenant = new TenantHeader();
        await using var client = new EtcdClient(Counted with { Interceptors = [tenant] });
        foreach (string name in (string[])["shop", "bank", "shop"])
        {
            tenant.Name.Value = name;
            await client.StartWatchAsync("k");
        }

        Assert.Equal(["shop", "bank"], _streams);
    }

    /// <summary>Writes values of some sizes, and returns a later revision once the client's stream has carried them.</summary>
    private async Task<long> WriteAndReceiveAsync(EtcdClient client, string key, params int[] sizes)
    {
        await using EtcdWatch later = await client.StartWatchAsync("later");
        foreach (int size in sizes)
        {
            await Etcd.PutAsync(key, new byte[size]);
        }

        await Etcd.PutAsync("later", "");
        return (await later.FirstAsync()).Revision;
    }

    private sealed class StreamCounter(ConcurrentQueue<string> streams) : DelegatingHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            if (request.RequestUri!.Segments[^1] == "Watch")
            {
                streams.Enqueue(request.Headers.TryGetValues("x-tenant", out IEnumerable<string>? names) ? names.Single() : "");
            }

            return base.SendAsync(request, cancellationToken);
        }
    }

    private sealed class TenantHeader : Interceptor
    {
        public AsyncLocal<string> Name { get; } = new();

        public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
            ClientInterceptorContext<TRequest, TResponse> context,
            AsyncDuplexStreamingCallContinuation<TRequest, TResponse> continuation)
        {
            context.Options.Headers!.Add("x-tenant", Name.Value!);
            return continuation(context);
        }
    }
}
