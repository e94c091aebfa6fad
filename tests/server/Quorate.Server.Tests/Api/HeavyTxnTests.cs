using System.Text;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.Wire;
using Quorate.Server.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>Tests transactions that are small on the wire but would cost every member a lot of memory or time.</summary>
public sealed class HeavyTxnTests
{
    private static readonly RequestOp s_get = new() { RequestRange = new RangeRequest { Key = Calls.Bytes("k") } };
    private static readonly RequestOp s_put = new() { RequestPut = new PutRequest { Key = Calls.Bytes("x") } };

    private static readonly RequestOp s_deleteAll = new()
    {
        RequestDeleteRange = new DeleteRangeRequest { Key = Calls.Bytes("k"), RangeEnd = Calls.Bytes("l") },
    };

    [Fact]
    public void TxnParts_Count_includes_the_operations_of_nested_transactions()
    {
        TxnRequest txn = Nest(s_get, 3, 4);
        txn.Compare.Add(new Compare { Key = Calls.Bytes("k"), Version = -1 });
        txn.Failure.Add(s_put);

        Assert.Equal(2 + 4 + (4 * 3), TxnPartCounter.Count(txn.ToByteArray()));
    }

    [Fact]
    public async Task The_total_number_of_operations_in_nested_transactions_is_limited()
    {
        await using TestServer server = await TestServer.StartAsync();
        TxnRequest allowed = Nest(s_get, 64, 64), refused = Nest(s_get, 35, 35, 35);

        Assert.Equal(64, (await server.Keys.TxnAsync(allowed)).Responses.Count);
        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await server.Keys.TxnAsync(refused));
        Assert.Equal(EtcdErrors.TooManyOperations.Message, error.Status.Detail);
        using var json = new StringContent(JsonFormatter.Default.Format(refused), Encoding.UTF8);
        using HttpResponseMessage response = await server.Http.PostAsync("/v3/kv/txn", json);
        Assert.Contains(EtcdErrors.TooManyOperations.Message, await response.Content.ReadAsStringAsync());
    }

    [Fact]
    public async Task The_memory_that_a_transaction_takes_after_deserialization_is_charged_to_the_memory_budget()
    {
        await using TestServer server = await TestServer.StartAsync(api: new ApiOptions { Accounts = new(1 << 20) });
        TxnRequest txn = Nest(s_get, 64, 64);

        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await server.Keys.TxnAsync(txn));
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_write_that_would_scan_millions_of_keys_is_refused_before_it_is_proposed(bool areDeleted, bool deletes)
    {
        await using TestServer server = await StartWithKeysAsync();
        if (areDeleted)
        {
            await server.Keys.DeleteRangeAsync(s_deleteAll.RequestDeleteRange);
        }

        long revision = server.Member.Keyspace.Revision;
        TxnRequest heavy = deletes ? Nest(s_deleteAll, 60, 60) : Nest(CompareAll(60), 60), light = Nest(CompareAll(60), 1);
        heavy.Success.Add(s_put);
        light.Success.Add(s_put);

        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await server.Keys.TxnAsync(heavy));
        Assert.Equal((StatusCode.ResourceExhausted, revision), (error.StatusCode, server.Member.Keyspace.Revision));
        Assert.Equal(revision + 1, (await server.Keys.TxnAsync(light)).Header.Revision);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_transaction_that_keeps_over_16_MiB_of_values_is_refused_before_it_is_proposed(bool isNested)
    {
        await using TestServer server = await TestServer.StartAsync();
        ByteString value = ByteString.CopyFrom(new byte[1 << 20]);
        for (int key = 0; key < 17; key++)
        {
            await server.Keys.PutAsync(new PutRequest { Key = Calls.Bytes($"{key}"), Value = value });
        }

        long revision = server.Member.Keyspace.Revision;
        RpcException error = await Assert.ThrowsAsync<RpcException>(async () => await server.Keys.TxnAsync(Keep(17)));
        Assert.Equal("etcdserver: the puts of the transaction keep more than 16 MiB of values", error.Status.Detail);
        Assert.Equal((StatusCode.ResourceExhausted, revision), (error.StatusCode, server.Member.Keyspace.Revision));
        Assert.Equal(revision + 1, (await server.Keys.TxnAsync(Keep(16))).Header.Revision);

        TxnRequest Keep(int count)
        {
            var txn = new TxnRequest();
            txn.Success.AddRange(Enumerable.Range(0, count).Select(key =>
                new RequestOp { RequestPut = new PutRequest { Key = Calls.Bytes($"{key}"), IgnoreValue = true } }));
            return isNested ? new TxnRequest { Success = { new RequestOp { RequestTxn = txn } } } : txn;
        }
    }

    [Fact]
    public async Task A_transaction_is_checked_for_permissions_before_it_is_checked_for_scanning_too_many_keys()
    {
        await using TestServer server = await StartWithKeysAsync();
        var auth = new Protocol.Auth.AuthClient(server.Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "p" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "u", Password = "p" });
        await auth.AuthEnableAsync(new AuthEnableRequest());

        Assert.Equal(StatusCode.PermissionDenied, await RefusalAsync("u"));
        Assert.Equal(StatusCode.ResourceExhausted, await RefusalAsync("root"));

        async Task<StatusCode> RefusalAsync(string user)
        {
            string token = (await auth.AuthenticateAsync(new AuthenticateRequest { Name = user, Password = "p" })).Token;
            return (await Assert.ThrowsAsync<RpcException>(async () =>
                await server.Keys.TxnAsync(Nest(CompareAll(60), 60), Calls.With("token", token)))).StatusCode;
        }
    }

    [Fact]
    public void The_DeletedKeys_set_contains_a_key_exactly_if_one_of_the_added_key_ranges_covers_it()
    {
        var random = new Random(1);
        ByteString RandomKey() => ByteString.CopyFrom([.. random.GetItems<byte>([0, 1, 2, 3], random.Next(1, 4))]);
        for (int round = 0; round < 2000; round++)
        {
            var merged = new TxnDeleteRanges();
            List<(ByteString Start, ByteString End)> ranges =
                [.. Enumerable.Range(0, 5).Select(_ => (RandomKey(), random.Next(2) == 0 ? ByteString.Empty : RandomKey()))];
            ranges.ForEach(range => merged.Add(range.Start, range.End));
            ByteString key = RandomKey();

            Assert.Equal(ranges.Exists(range => range.End.IsEmpty ? key == range.Start
                : key.Span.SequenceCompareTo(range.Start.Span) >= 0 && key.Span.SequenceCompareTo(range.End.Span) < 0),
                merged.Contains(key));
        }
    }

    [Fact]
    public async Task RangeStream_keeps_its_response_messages_small_when_large_values_follow_small_ones()
    {
        await using TestServer server = await TestServer.StartAsync(options => options with { MaxRequestBytes = 50_000 });
        for (int number = 0; number < 200; number++)
        {
            ByteString value = ByteString.CopyFrom(new byte[number < 150 ? 1 : 40_000]);
            await server.Keys.PutAsync(new PutRequest { Key = Calls.Bytes($"k{number:d3}"), Value = value });
        }

        using AsyncServerStreamingCall<RangeStreamResponse> call =
            server.Keys.RangeStream(new RangeRequest { Key = Calls.Bytes("k"), RangeEnd = Calls.Bytes("l") });
        List<RangeStreamResponse> chunks = await call.ResponseStream.ReadAllAsync().ToListAsync();

        Assert.Equal(200, chunks.Sum(chunk => chunk.RangeResponse.Kvs.Count));
        Assert.InRange(chunks.Max(chunk => chunk.CalculateSize()), 1, 150_000);
    }

    private static async Task<TestServer> StartWithKeysAsync()
    {
        TestServer server = await TestServer.StartAsync();
        foreach (int[] numbers in Enumerable.Range(0, 1000).Chunk(100))
        {
            IEnumerable<PutRequest> puts = numbers.Select(number => new PutRequest { Key = Calls.Bytes($"k{number}") });
            await server.Keys.TxnAsync(new TxnRequest { Success = { puts.Select(put => new RequestOp { RequestPut = put }) } });
        }

        return server;
    }

    private static RequestOp CompareAll(int times)
    {
        var all = new Compare { Key = Calls.Bytes("k"), RangeEnd = Calls.Bytes("l"), Version = 1 };
        return new RequestOp { RequestTxn = new TxnRequest { Compare = { Enumerable.Repeat(all, times) } } };
    }

    /// <param name="widths">The number of operations on each nesting level, innermost first.</param>
    private static TxnRequest Nest(RequestOp operation, params int[] widths)
    {
        foreach (int width in widths)
        {
            operation = new RequestOp { RequestTxn = new TxnRequest { Success = { Enumerable.Repeat(operation, width) } } };
        }

        return operation.RequestTxn;
    }
}
