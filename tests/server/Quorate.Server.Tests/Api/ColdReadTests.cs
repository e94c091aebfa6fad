using Google.Protobuf;
using Quorate.Http.Http2;
using Quorate.Protocol;
using Quorate.Server.Tests.Api.Http2;

namespace Quorate.Server.Tests.Api;

/// <summary>A value that is not in the page cache delays only the call that needs it.</summary>
public sealed class ColdReadTests : IAsyncLifetime
{
    private const int Keys = 200;

    private static readonly RangeRequest s_list = new() { Key = Bytes("k"), RangeEnd = Bytes("l") };

    private readonly HangingFiles _files = new();
    private TestServer _server = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartAsync(options => options with { Files = _files });
        foreach (int[] numbers in Enumerable.Range(0, Keys).Chunk(100))
        {
            IEnumerable<RequestOp> puts = numbers.Select(number =>
                new RequestOp { RequestPut = new() { Key = KeyOf(number), Value = ValueOf(number) } });
            await _server.Keys.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Token);
        }

        (await _server.Member.SnapshotAsync(Token)).Dispose();
    }

    public async ValueTask DisposeAsync()
    {
        _files.Recover();
        await _server.DisposeAsync();
    }

    [Theory]
    [InlineData("get")]
    [InlineData("serializable get")]
    [InlineData("list")]
    [InlineData("comparison")]
    [InlineData("put")]
    [InlineData("watch")]
    public async Task A_connection_answers_other_calls_while_one_waits_for_the_disk(string kind)
    {
        using var watch = new Watch.WatchClient(_server.Channel).Watch(cancellationToken: Token);
        await watch.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = KeyOf(8), PrevKv = true } }, Token);
        Assert.True(await watch.ResponseStream.MoveNext(Token));
        Chill();

        Task<ByteString> cold = ReadAsync();
        await Eventually.HoldsAsync(() => _files.WaitingReads == 1);

        RangeResponse count = await _server.Keys.RangeAsync(new(s_list) { CountOnly = true }, cancellationToken: Token);
        Assert.Equal((Keys, false), (count.Count, cold.IsCompleted));
        _files.Recover();
        Assert.Equal(ValueOf(kind == "watch" ? 8 : 7), await cold);

        async Task<ByteString> ReadAsync()
        {
            var get = new RangeRequest { Key = KeyOf(7), Serializable = kind == "serializable get" };
            switch (kind)
            {
                case "list":
                    return (await _server.Keys.RangeAsync(new(s_list) { Limit = 100 }, cancellationToken: Token)).Kvs[7].Value;
                case "comparison":
                    var same = new Compare { Key = KeyOf(7), Target = Compare.Types.CompareTarget.Value, Value = ValueOf(7) };
                    var txn = new TxnRequest { Compare = { same }, Success = { new RequestOp { RequestRange = get } } };
                    return (await _server.Keys.TxnAsync(txn, cancellationToken: Token)).Responses[0].ResponseRange.Kvs[0].Value;
                case "put":
                    return (await _server.Keys.PutAsync(new() { Key = KeyOf(7), PrevKv = true }, cancellationToken: Token))
                        .PrevKv.Value;
                case "watch":
                    await _server.Keys.PutAsync(new() { Key = KeyOf(8) }, cancellationToken: Token);
                    await watch.ResponseStream.MoveNext(Token);
                    return watch.ResponseStream.Current.Events[0].PrevKv.Value;
                default:
                    return (await _server.Keys.RangeAsync(get, cancellationToken: Token)).Kvs[0].Value;
            }
        }
    }

    /// <summary>The client's window stops the response. When it opens, the rest has left the cache.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_connection_answers_a_ping_while_the_rest_of_a_response_comes_from_the_disk(bool cancels)
    {
        const ushort InitialWindow = 4;
        using var client = new FrameClient(_server.Connect(), (InitialWindow, 100));
        client.Call(1, "/etcdserverpb.KV/Range", s_list);
        client.ReadToFields();
        List<byte> message = [.. client.Read().Payload];

        // After a commit, the read moves to the newest state, and must look its rows up again.
        await _server.Keys.PutAsync(new() { Key = Bytes("other") }, cancellationToken: Token);
        (await _server.Member.SnapshotAsync(Token)).Dispose();
        await Eventually.HoldsAsync(() => _server.Member.Backend.OpenReads == 1);
        Chill();
        client.Send(FrameType.WindowUpdate, FrameFlags.None, 0, FrameClient.Bytes(1 << 30));
        client.Send(FrameType.WindowUpdate, FrameFlags.None, 1, FrameClient.Bytes(1 << 30));
        await Eventually.HoldsAsync(() => _files.WaitingReads == 1);
        if (cancels)
        {
            client.Send(FrameType.Reset, FrameFlags.None, 1, FrameClient.Bytes((uint)Http2Error.Cancel));
        }

        client.Send(FrameType.Ping, FrameFlags.None, 0, new byte[8]);
        Assert.Equal(FrameType.Ping, client.Read().Type);

        _files.Recover();
        if (cancels)
        {
            await Eventually.HoldsAsync(() => _server.Metrics.ToString().Split('\n').Any(line =>
                line.Contains("grpc_code=\"Canceled\",grpc_method=\"Range\"", StringComparison.Ordinal) && line[^1] == '1'));
            return;
        }

        while (client.Read() is (FrameType.Data, _, _, byte[] payload))
        {
            message.AddRange(payload);
        }

        AssertWhole(RangeResponse.Parser.ParseFrom([.. message.Skip(5)]));
    }

    [Theory]
    [InlineData("unsupported")]
    [InlineData("right")]
    [InlineData("empty")]
    [InlineData("short")]
    [InlineData("garbage")]
    [InlineData("sometimes")]
    public async Task Responses_are_the_same_whatever_a_read_from_the_cache_says(string hint)
    {
        int reads = 0;
        _files.ReadCached = (file, offset, buffer) =>
        {
            int count = file.Read(offset, buffer);
            buffer[^1] ^= (byte)(hint == "garbage" ? 1 : 0);
            return hint switch
            {
                "unsupported" => null,
                "empty" => 0,
                "short" => count - 1,
                "sometimes" when Interlocked.Increment(ref reads) % 7 == 0 => 0,
                _ => count,
            };
        };
        IEnumerable<RequestOp> gets = Enumerable.Range(0, 10)
            .Select(number => new RequestOp { RequestRange = new() { Key = KeyOf(20 * number) } });

        _server.Member.Backend.Recheck();
        TxnResponse txn = await _server.Keys.TxnAsync(new() { Success = { gets } }, cancellationToken: Token);
        _server.Member.Backend.Recheck();
        RangeResponse list = await _server.Keys.RangeAsync(s_list, cancellationToken: Token);

        Assert.Equal(Enumerable.Range(0, 10).Select(number => ValueOf(20 * number)),
            txn.Responses.Select(each => each.ResponseRange.Kvs.Single().Value));
        AssertWhole(list);
    }

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    private static ByteString KeyOf(int number) => Bytes($"k{number:d4}");

    private static ByteString ValueOf(int number) => Bytes($"{number}".PadRight(3000, 'v'));

    private static void AssertWhole(RangeResponse list) =>
        Assert.Equal(Enumerable.Range(0, Keys).Select(ValueOf), list.Kvs.Select(pair => pair.Value));

    private void Chill()
    {
        _server.Member.Backend.Recheck();
        (_files.ReadCached, _files.ColdBytes) = ((_, _, _) => 0, "vvvvvvvv"u8.ToArray());
        _files.Hang();
    }
}
