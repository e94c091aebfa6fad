using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using static Quorate.Server.Tests.Api.Calls;

namespace Quorate.Server.Tests.Api;

/// <summary>The KV service over real gRPC (spec 02 §3 to §6, §15).</summary>
public sealed class KeyServiceTests : IAsyncLifetime
{
    private TestServer _server = null!;

    public async ValueTask InitializeAsync() => _server = await TestServer.StartAsync();

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public void Puts_and_deletes_advance_revisions_and_versions_as_in_etcd()
    {
        Assert.Equal(2, Put("a", "1").Header.Revision);
        Assert.Equal(3, Put("a", "1").Header.Revision);
        KeyValue pair = Assert.Single(Get("a").Kvs);
        Assert.Equal((2L, 3L, 2L, "1"), (pair.CreateRevision, pair.ModRevision, pair.Version, pair.Value.ToStringUtf8()));
        DeleteRangeResponse nothing = _server.Keys.DeleteRange(new DeleteRangeRequest { Key = Bytes("zz") });
        Assert.Equal((0L, 3L), (nothing.Deleted, nothing.Header.Revision));
        Assert.Equal(1, _server.Keys.DeleteRange(new DeleteRangeRequest { Key = Bytes("a") }).Deleted);
        Put("a", "2");
        pair = Assert.Single(Get("a").Kvs);
        Assert.Equal((5L, 5L, 1L), (pair.CreateRevision, pair.ModRevision, pair.Version));
    }

    [Theory]
    [InlineData(70_000)]
    [InlineData(300_000)]
    public void Large_values_of_puts_and_transactions_are_stored_as_they_were_sent(int size)
    {
        var random = new Random(1);
        ByteString[] values = [.. random.GetItems<byte>([1, 2, 3], 4 * size).Chunk(size).Select(ByteString.CopyFrom)];
        PutRequest[] puts = [.. values.Select((value, index) => new PutRequest { Key = Bytes($"k{index}"), Value = value })];

        _server.Keys.Put(puts[0]);
        _server.Keys.Txn(new TxnRequest { Success = { new RequestOp { RequestPut = puts[1] } } });
        _server.Keys.Txn(new TxnRequest { Success = { puts[2..].Select(put => new RequestOp { RequestPut = put }) } });

        RangeResponse all = _server.Keys.Range(new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") });
        Assert.Equal(values, all.Kvs.Select(pair => pair.Value));
    }

    [Fact]
    public void A_range_response_has_the_keys_in_the_range_their_count_and_a_complete_header()
    {
        Put("a", "1");
        Put("b", new string('x', 200_000), prevKv: true);
        _server.Keys.Put(new PutRequest { Key = Bytes("c"), Value = ByteString.Empty });
        RangeResponse all = _server.Keys.Range(new RangeRequest { Key = Bytes("a"), RangeEnd = Bytes("d") });
        Assert.Equal(["a", "b", "c"], all.Kvs.Select(pair => pair.Key.ToStringUtf8()));
        Assert.Equal([1, 200_000, 0], all.Kvs.Select(pair => pair.Value.Length));
        Assert.Equal((3L, false, 4L), (all.Count, all.More, all.Header.Revision));
        Assert.Equal((_server.Member.ClusterId, _server.Member.Id, _server.Member.Term),
            (all.Header.ClusterId, all.Header.MemberId, all.Header.RaftTerm));
        RangeResponse keys = _server.Keys.Range(new RangeRequest
        {
            Key = Bytes("a"),
            RangeEnd = Bytes("d"),
            KeysOnly = true,
            Limit = 2
        });
        Assert.Equal((3L, true), (keys.Count, keys.More));
        Assert.All(keys.Kvs, pair =>
            Assert.True(pair.Value.IsEmpty && pair.ModRevision == pair.CreateRevision && pair.Version == 1));
        RangeResponse count = _server.Keys.Range(new RangeRequest
        {
            Key = Bytes("a"),
            RangeEnd = Bytes("d"),
            CountOnly = true,
            Limit = 1
        });
        Assert.Equal((3L, false, 0), (count.Count, count.More, count.Kvs.Count));
    }

    [Fact]
    public void The_Count_of_a_range_response_does_not_depend_on_the_Limit_of_the_request()
    {
        var random = new Random(7);
        var live = new SortedSet<int>();
        for (int round = 0; round < 6; round++)
        {
            for (int change = 0; change < 60; change++)
            {
                // Use more keys than fit into one tree node of the key index, and delete and recreate some of them.
                int key = random.Next(200);
                if (random.Next(3) > 0)
                {
                    Put($"k{key:D3}", "");
                    live.Add(key);
                }
                else
                {
                    _server.Keys.DeleteRange(new DeleteRangeRequest { Key = Bytes($"k{key:D3}") });
                    live.Remove(key);
                }
            }

            if (round == 3)
            {
                _server.Keys.Compact(new CompactionRequest { Revision = _server.Member.Keyspace.Revision, Physical = true });
            }

            for (int query = 0; query < 20; query++)
            {
                int from = random.Next(200), below = random.Next(200);
                int wanted = live.Count(key => key >= from && key < below);
                var request = new RangeRequest { Key = Bytes($"k{from:D3}"), RangeEnd = Bytes($"k{below:D3}"), Limit = 1 };
                RangeResponse some = _server.Keys.Range(request);
                Assert.Equal((wanted, wanted > 1), (some.Count, some.More));
                Assert.Equal(wanted, _server.Keys.Range(new RangeRequest(request) { CountOnly = true }).Count);
                Assert.Equal(wanted, _server.Keys.Range(new RangeRequest(request) { Limit = 0 }).Kvs.Count);
            }

            Assert.Equal(live.Count, _server.Keys.Range(new RangeRequest
            {
                Key = Bytes("a"),
                RangeEnd = Bytes("\0"),
                CountOnly = true
            }).Count);
        }
    }

    [Fact]
    public void An_invalid_Range_request_is_rejected_with_etcds_status_code_and_message()
    {
        Put("a", "1");
        Assert.Equal((3, "etcdserver: key is not provided"), Failure(() => _server.Keys.Range(new RangeRequest())));
        Assert.Equal((3, "etcdserver: invalid sort option"), Failure(() => _server.Keys.Range(new RangeRequest
        {
            Key = Bytes("a"),
            SortOrder = (RangeRequest.Types.SortOrder)3,
        })));
        Assert.Equal((3, "etcdserver: invalid sort option"), Failure(() => _server.Keys.Range(new RangeRequest
        {
            Key = Bytes("a"),
            SortTarget = (RangeRequest.Types.SortTarget)5,
        })));
        Assert.Equal((11, "etcdserver: mvcc: required revision is a future revision"),
            Failure(() => _server.Keys.Range(new RangeRequest { Key = Bytes("a"), Revision = 3 })));
        Assert.Empty(_server.Keys.Range(new RangeRequest { Key = Bytes("a"), Revision = 1 }).Kvs);
    }

    [Fact]
    public void A_Range_request_with_a_sort_target_but_no_sort_order_sorts_all_keys_before_it_applies_its_Limit()
    {
        Put("c", "");
        Put("a", "");
        Put("b", "");
        RangeRequest request = new()
        {
            Key = Bytes("a"),
            RangeEnd = Bytes("d"),
            SortTarget = RangeRequest.Types.SortTarget.Mod,
            Limit = 1
        };
        Assert.Equal("c", Assert.Single(_server.Keys.Range(request).Kvs).Key.ToStringUtf8());
        TxnResponse reading = _server.Keys.Txn(new TxnRequest { Success = { new RequestOp { RequestRange = request } } });
        Assert.Equal("c", Assert.Single(reading.Responses[0].ResponseRange.Kvs).Key.ToStringUtf8());
        request.SortOrder = RangeRequest.Types.SortOrder.Ascend;
        Assert.Equal("c", Assert.Single(_server.Keys.Range(request).Kvs).Key.ToStringUtf8());
        request.SortOrder = RangeRequest.Types.SortOrder.Descend;
        Assert.Equal("b", Assert.Single(_server.Keys.Range(request).Kvs).Key.ToStringUtf8());
    }

    [Fact]
    public void An_invalid_put_or_delete_is_rejected_with_etcds_status_code_and_message()
    {
        Assert.Equal((3, "etcdserver: key is not provided"), Failure(() => _server.Keys.Put(new PutRequest())));
        Assert.Equal((3, "etcdserver: value is provided"),
            Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("a"), Value = Bytes("1"), IgnoreValue = true })));
        Assert.Equal((3, "etcdserver: lease is provided"),
            Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("a"), Lease = 1, IgnoreLease = true })));
        Assert.Equal((3, "etcdserver: key not found"),
            Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("a"), IgnoreValue = true })));
        Assert.Equal((5, "etcdserver: requested lease not found"),
            Failure(() => _server.Keys.Put(new PutRequest { Key = Bytes("a"), Lease = 5 })));
        Assert.Equal((3, "etcdserver: key is not provided"), Failure(() => _server.Keys.DeleteRange(new DeleteRangeRequest())));
        Assert.Equal(1, Get("a").Header.Revision);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(1_000_000)]
    public void A_delete_response_includes_the_previous_value_and_a_complete_header(int size)
    {
        Put("a", new string('x', size));
        DeleteRangeResponse response = _server.Keys.DeleteRange(new DeleteRangeRequest { Key = Bytes("a"), PrevKv = true });
        Assert.Equal(size, Assert.Single(response.PrevKvs).Value.Length);
        Assert.Equal((_server.Member.ClusterId, _server.Member.Id, _server.Member.Term, 3L),
            (response.Header.ClusterId, response.Header.MemberId, response.Header.RaftTerm, response.Header.Revision));
    }

    [Fact]
    public async Task The_metrics_count_an_oversized_gRPC_or_JSON_put_as_failed()
    {
        const string Failed = """etcd_server_request_duration_seconds_count{success="false",type="Put"}""";
        var request = new PutRequest { Key = Bytes("a"), Value = ByteString.CopyFrom(new byte[1_572_864]) };
        Failure(() => _server.Keys.Put(request));
        Assert.Contains($"{Failed} 1\n", _server.Metrics.ToString());

        using var json = new StringContent(JsonFormatter.Default.Format(request));
        using HttpResponseMessage response = await _server.Http.PostAsync("/v3/kv/put", json);
        Assert.Contains($"{Failed} 2\n", _server.Metrics.ToString());
    }

    [Fact]
    public async Task The_metrics_count_reads_that_a_stopping_member_refuses_as_failed()
    {
        const string Failed = "etcd_server_request_duration_seconds_count{success=\"false\",type=";

        // A sole member would need no read index. Once the put is through, Raft knows of the learner.
        await _server.Member.AddMemberAsync(["unix://absent:0"], isLearner: true, CancellationToken.None);
        Put("a", "1");
        await _server.StopMemberAsync();
        var txn = new TxnRequest { Success = { new RequestOp { RequestRange = new RangeRequest { Key = Bytes("a") } } } };
        Assert.Equal("etcdserver: server stopped", Failure(() => Get("a")).Item2);
        Assert.Equal("etcdserver: server stopped", Failure(() => _server.Keys.Txn(txn)).Item2);

        string metrics = _server.Metrics.ToString();
        Assert.Contains($"{Failed}\"Range\"}} 1\n", metrics);
        Assert.Contains($"{Failed}\"ReadonlyTxn\"}} 1\n", metrics);
        Assert.Contains("etcd_server_read_indexes_failed_total 2\n", metrics);
    }

    [Fact]
    public void The_max_request_bytes_limit_and_the_gRPC_message_limit_produce_different_errors()
    {
        Assert.Equal((3, "etcdserver: request is too large"), Failure(() => Put("big", new string('x', 1_572_864))));
        Assert.Equal((8, "grpc: received message larger than max (3000010 vs. 2097152)"),
            Failure(() => Put("big", new string('x', 3_000_000))));
    }

    [Fact]
    public void The_gRPC_message_size_limit_also_applies_outside_the_KV_service()
    {
        var leases = new Lease.LeaseClient(_server.Channel);
        var users = new Protocol.Auth.AuthClient(_server.Channel);
        (int code, string text) = Failure(() => users.UserAdd(new AuthUserAddRequest { Name = new string('x', 2_100_000) }));
        Assert.Equal((8, "grpc: received message larger than max (2100005 vs. 2097152)"), (code, text));
        Assert.Empty(leases.LeaseLeases(new LeaseLeasesRequest()).Leases);
    }

    [Fact]
    public void A_transaction_response_matches_etcds_byte_for_byte()
    {
        Put("e", "0");
        var request = TxnRequest.Parser.ParseFrom(Convert.FromHexString(
            "0a0708011a01612000120812060a016112013312050a030a016112051a030a0165120812060a017a1201311a050a030a0161"));
        TxnResponse failed = _server.Keys.Txn(request);
        Assert.False(failed.Succeeded);
        Put("a", "2");
        TxnResponse response = _server.Keys.Txn(request);
        response.Header = null;
        Assert.Equal("10011a0612040a0218041a160a140a021804120c0a01611003180420022a013320011a081a060a02180410011a0612040a021804",
            Convert.ToHexString(response.ToByteArray()), ignoreCase: true);
    }

    [Fact]
    public void Transactions_are_checked_for_duplicate_keys_and_too_many_operations_as_in_etcd()
    {
        static RequestOp put(string key) => new() { RequestPut = new PutRequest { Key = Bytes(key) } };
        static RequestOp delete(string key, string end = "") =>
            new() { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) } };
        static RequestOp nested(params RequestOp[] operations) =>
            new() { RequestTxn = new TxnRequest { Success = { operations } } };
        (int, string)? run(params RequestOp[] operations)
        {
            try
            {
                _server.Keys.Txn(new TxnRequest { Success = { operations } });
                return null;
            }
            catch (RpcException error)
            {
                return ((int)error.StatusCode, error.Status.Detail);
            }
        }

        (int, string) refused = (3, "etcdserver: duplicate key given in txn request");
        Assert.Equal(refused, run(put("a"), put("a")));
        Assert.Equal(refused, run(delete("a", "c"), put("b")));
        Assert.Equal(refused, run(put("b"), delete("a", "c")));
        Assert.Equal(refused, run(nested(put("a")), delete("a")));
        Assert.Equal(refused, run(nested(delete("a")), nested(put("a"))));
        Assert.Null(run(delete("a"), delete("a")));
        Assert.Null(run(nested(put("a")), nested(delete("a"))));
        Assert.Null(run(put("z"), delete("m", "\0")));
        Assert.Equal((3, "etcdserver: key not found"), run(new RequestOp()));
        Assert.Equal((3, "etcdserver: too many operations in txn request"),
            run([.. Enumerable.Range(0, 129).Select(number => put($"k{number}"))]));
        Assert.Null(run([.. Enumerable.Range(0, 128).Select(number => put($"k{number}"))]));
        Assert.Null(run(nested([.. Enumerable.Range(0, 127).Select(number => put($"k{number}"))])));
        Assert.Equal((3, "etcdserver: too many operations in txn request"),
            run(nested([.. Enumerable.Range(0, 128).Select(number => put($"k{number}"))])));
    }

    [Fact]
    public void A_compacted_revision_cannot_be_read_or_compacted_again()
    {
        Put("a", "1");
        Put("a", "2");
        Put("a", "3");
        _server.Keys.Compact(new CompactionRequest { Revision = 3, Physical = true });
        Assert.Equal("2", Assert.Single(_server.Keys.Range(new RangeRequest { Key = Bytes("a"), Revision = 3 }).Kvs)
            .Value.ToStringUtf8());
        (int, string) compacted = (11, "etcdserver: mvcc: required revision has been compacted");
        Assert.Equal(compacted, Failure(() => _server.Keys.Range(new RangeRequest { Key = Bytes("a"), Revision = 2 })));
        Assert.Equal(compacted, Failure(() => _server.Keys.Compact(new CompactionRequest { Revision = 3 })));
        Assert.Equal((11, "etcdserver: mvcc: required revision is a future revision"),
            Failure(() => _server.Keys.Compact(new CompactionRequest { Revision = 5 })));
    }

    [Fact]
    public async Task RangeStream_returns_the_keys_in_chunks_of_increasing_size()
    {
        for (int number = 0; number < 100; number++)
        {
            Put($"k{number:00}", new string('x', 1000));
        }

        var chunks = new List<RangeResponse>();
        using AsyncServerStreamingCall<RangeStreamResponse> call = _server.Keys.RangeStream(new RangeRequest
        {
            Key = Bytes("k"),
            RangeEnd = Bytes("l")
        });
        await foreach (RangeStreamResponse chunk in call.ResponseStream.ReadAllAsync())
        {
            chunks.Add(chunk.RangeResponse);
        }

        Assert.Equal([10, 20, 40, 30], chunks.Select(chunk => chunk.Kvs.Count));
        Assert.All(chunks[..^1], chunk => Assert.True(chunk.Header is null && chunk.Count == 0));
        Assert.Equal((100L, 101L), (chunks[^1].Count, chunks[^1].Header.Revision));
        Assert.Equal(Enumerable.Range(0, 100).Select(number => $"k{number:00}"), chunks.SelectMany(chunk => chunk.Kvs)
            .Select(pair => pair.Key.ToStringUtf8()));
        Assert.Equal((12, "RangeStream does not support revision filters"),
            await FailureAsync(() => StreamAsync(new() { Key = Bytes("k"), MinModRevision = 1 })));
        Assert.Equal((12, "RangeStream does not support custom sort orders"),
            await FailureAsync(() =>
                StreamAsync(new() { Key = Bytes("k"), SortOrder = RangeRequest.Types.SortOrder.Descend, MinModRevision = 1 })));
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 0)]
    [InlineData(true, 4000)]
    [InlineData(false, -1)]
    public async Task The_messages_of_a_long_RangeStream_merge_into_the_response_of_Range(bool keysOnly, long limit)
    {
        foreach (int[] numbers in Enumerable.Range(0, 5000).Chunk(125))
        {
            IEnumerable<RequestOp> puts = numbers.Select(number =>
                new RequestOp { RequestPut = new() { Key = Bytes($"k{number}"), Value = Bytes(new string('x', 700)) } });
            _server.Keys.Txn(new TxnRequest { Success = { puts } });
        }

        var request = new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l"), KeysOnly = keysOnly, Limit = limit };
        using AsyncServerStreamingCall<RangeStreamResponse> call = _server.Keys.RangeStream(request);
        List<RangeStreamResponse> messages = await call.ResponseStream.ReadAllAsync().ToListAsync();

        var merged = new RangeStreamResponse();
        messages.ForEach(merged.MergeFrom);
        Assert.InRange(messages.Count, 2, 12);
        Assert.Equal(_server.Keys.Range(request), merged.RangeResponse);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    [InlineData(15)]
    public async Task RangeStream_with_a_sort_target_but_no_order_sorts_like_Range(int limit)
    {
        for (int number = 0; number < 30; number++)
        {
            Put($"k{number:00}", $"{99 - number}");
        }

        var request = new RangeRequest
        {
            Key = Bytes("k"),
            RangeEnd = Bytes("l"),
            SortTarget = RangeRequest.Types.SortTarget.Value,
            Limit = limit,
        };
        var streamed = new List<Protocol.KeyValues.KeyValue>();
        using AsyncServerStreamingCall<RangeStreamResponse> call = _server.Keys.RangeStream(request);
        await foreach (RangeStreamResponse chunk in call.ResponseStream.ReadAllAsync())
        {
            streamed.AddRange(chunk.RangeResponse.Kvs);
        }

        Assert.Equal(Enumerable.Range(0, limit > 0 ? limit : 30).Select(rank => $"k{29 - rank:00}"),
            streamed.Select(pair => pair.Key.ToStringUtf8()));
        Assert.Equal(_server.Keys.Range(request).Kvs, streamed);
    }

    [Fact]
    public async Task A_call_to_an_unknown_gRPC_method_or_service_fails_with_an_error_that_includes_the_unknown_name()
    {
        Assert.Equal((12, "unknown method Nope for service etcdserverpb.KV"),
            await FailureAsync(() => CallAsync("etcdserverpb.KV", "Nope")));
        Assert.Equal((12, "unknown service grpc.reflection.v1alpha.ServerReflection"),
            await FailureAsync(() => CallAsync("grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo")));
        using HttpResponseMessage plain = await _server.Http2.GetAsync("/version");
        Assert.Equal(415, (int)plain.StatusCode);
        Assert.Equal("3", plain.Headers.GetValues("grpc-status").Single());
    }

    [Fact]
    public async Task A_malformed_protobuf_message_is_rejected_with_an_unmarshalling_error()
    {
        (int code, string text) = await FailureAsync(() => CallAsync("etcdserverpb.KV", "Put", [0x0a, 0x7f]));
        Assert.Equal(13, code);
        Assert.StartsWith("grpc: error unmarshalling request: ", text);
        (code, text) = await FailureAsync(() => CallAsync("etcdserverpb.Lease", "LeaseGrant", [0x0a, 0x7f]));
        Assert.Equal(13, code);
        Assert.StartsWith("grpc: error unmarshalling request: ", text);
    }

    /// <summary>The first put also names a missing lease, so it would be logged as failed. The last has a nested field.</summary>
    [Theory]
    [InlineData("Put", "0a027731184d0864", "0 for field Key")]
    [InlineData("Range", "0a01611a0101", "2 for field Limit")]
    [InlineData("DeleteRange", "0a01611501020304", "5 for field RangeEnd")]
    [InlineData("Txn", "120b2209120712050a01611007", "0 for field Value")]
    public async Task A_field_with_the_wrong_wire_type_is_rejected(string method, string hex, string expected)
    {
        (int, string) failure = await FailureAsync(() => CallAsync("etcdserverpb.KV", method, Convert.FromHexString(hex)));

        Assert.Equal((13, $"grpc: error unmarshalling request: proto: wrong wireType = {expected}"), failure);
    }

    [Fact]
    public async Task Groups_may_be_nested_only_64_levels_deep()
    {
        await PutWithGroupsAsync(64);

        Assert.Equal((13, "grpc: error unmarshalling request: proto: groups are nested more than 64 levels deep"),
            await FailureAsync(() => PutWithGroupsAsync(65)));

        Task PutWithGroupsAsync(int depth) => CallAsync("etcdserverpb.KV", "Put",
            [0x0a, 1, (byte)'g', .. Enumerable.Repeat<byte>(0x7b, depth), .. Enumerable.Repeat<byte>(0x7c, depth)]);
    }

    [Fact]
    public async Task Unknown_fields_and_groups_are_accepted()
    {
        // After the key come field 100 as a number, and group 101, whose field 1 is a number. Then the value follows.
        await CallAsync("etcdserverpb.KV", "Put", Convert.FromHexString("0a0175" + "a00607" + "ab060801ac06" + "120176"));

        Assert.Equal(Bytes("v"), Assert.Single(Get("u").Kvs).Value);
    }

    [Fact]
    public void A_put_with_an_expired_deadline_fails_with_DeadlineExceeded()
    {
        (int code, _) = Failure(() =>
            _server.Keys.Put(new PutRequest { Key = Bytes("a") }, deadline: DateTime.UtcNow.AddSeconds(-1)));
        Assert.Equal(4, code);
    }

    private PutResponse Put(string key, string value, bool prevKv = false) =>
        _server.Keys.Put(new PutRequest { Key = Bytes(key), Value = Bytes(value), PrevKv = prevKv });

    private RangeResponse Get(string key) => _server.Keys.Range(new RangeRequest { Key = Bytes(key) });

    private async Task StreamAsync(RangeRequest request)
    {
        using AsyncServerStreamingCall<RangeStreamResponse> call = _server.Keys.RangeStream(request);
        await call.ResponseStream.MoveNext();
    }

    private async Task CallAsync(string service, string name, byte[]? message = null)
    {
        Marshaller<byte[]> raw = Marshallers.Create(bytes => bytes, bytes => bytes);
        var method = new Method<byte[], byte[]>(MethodType.Unary, service, name, raw, raw);
        using AsyncUnaryCall<byte[]> call = _server.Channel.CreateCallInvoker()
            .AsyncUnaryCall(method, null, default, message ?? []);
        await call.ResponseAsync;
    }
}
