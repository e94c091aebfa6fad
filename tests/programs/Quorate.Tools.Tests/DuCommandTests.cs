using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Quorate.Protocol;
using Quorate.Protocol.KeyValues;
using Quorate.Protocol.SpaceUse;

namespace Quorate.Tools.Tests;

[Collection("console")]
public sealed class DuCommandTests
{
    private static readonly ByteString s_oddKey = ByteString.CopyFrom([.. "\u001b[2J\n\u202e"u8, 0xff]);

    [Fact]
    public async Task Without_the_service_du_reads_the_live_keys_in_pages_and_says_what_it_lacks()
    {
        await using FakeServer old = await FakeServer.StartAsync(new Statuses(), new Keys());
        (int code, string output, _) = await InProcessEtcdctl.RunAsync(["du", "--limit=2", "--endpoints", old.Endpoint]);
        Assert.Equal(0, code);
        Assert.Equal("""
            SIZE    SHARE  KEYS  LIVE    HISTORY  LARGEST PREFIXES
            8.5 kB  100%   100   8.5 kB  -        (all keys)
            8.5 kB  100%   100   8.5 kB  -          /registry/events/
            7.7 kB  90%    90    7.7 kB  -            /registry/events/b/
            850 B   10%    10    850 B   -            (the rest)
            """, output.Split("\n\n")[0]);
        Assert.Contains("at revision 7: 50 kB, with 20 kB in use and 30 kB of free space", output);
        Assert.Contains("Not covered: overwritten and deleted values", output);
        Assert.Contains("approximate", output);
    }

    [Fact]
    public async Task Du_prefers_an_endpoint_with_the_service_and_escapes_keys_except_in_JSON()
    {
        await using FakeServer old = await FakeServer.StartAsync(new Statuses(), new Keys());
        await using FakeServer current = await FakeServer.StartAsync(new Statuses(), new Spaces());
        string[] words = ["du", "--endpoints", $"{old.Endpoint},{current.Endpoint}", "-w"];
        const string Escaped = """ "\x1b[2J\n\u202e\xff" """;
        Assert.Contains(Escaped + "(deleted)\n", (await InProcessEtcdctl.RunAsync([.. words, "simple"])).Output);
        Assert.Contains(Escaped, (await InProcessEtcdctl.RunAsync([.. words, "table"])).Output);
        JsonNode key = JsonNode.Parse((await InProcessEtcdctl.RunAsync([.. words, "json"])).Output)!["largest_keys"]![0]!;
        Assert.Equal((s_oddKey.ToBase64(), 123_456), ((string)key["name"]!, (int)key["history_bytes"]!));
    }

    [Theory]
    [InlineData("--limit=1001", "--limit must be at most 1000")]
    [InlineData("--depth=65", "--depth must be between 0 and 64")]
    [InlineData("--separator=", "--separator must not be empty")]
    [InlineData("--write-out=fields", "--write-out must be simple, table or json for this command, not \"fields\"")]
    public async Task Du_rejects_a_bad_flag(string flag, string error)
    {
        await using FakeServer server = await FakeServer.StartAsync(new Statuses(), new Spaces());
        Assert.Equal($"Error: {error}\n", (await InProcessEtcdctl.RunAsync(["du", flag, "--endpoints", server.Endpoint])).Error);
    }

    public sealed class Statuses : Maintenance.MaintenanceBase
    {
        public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
            Task.FromResult(new StatusResponse { Header = new ResponseHeader(), DbSize = 50_000, DbSizeInUse = 20_000 });
    }

    public sealed class Spaces : Space.SpaceBase
    {
        public override Task<SpaceResponse> SpaceUsage(SpaceRequest request, ServerCallContext context) =>
            Task.FromResult(new SpaceResponse
            {
                Header = new ResponseHeader(),
                Total = new SpaceRow { HistoryBytes = 123_456 },
                LargestKeys = { new SpaceRow { Name = s_oddKey, HistoryBytes = 123_456 } },
            });
    }

    /// <summary>Has 100 keys, and is compacted after the first page.</summary>
    public sealed class Keys : KV.KVBase
    {
        public override Task<RangeResponse> Range(RangeRequest request, ServerCallContext context)
        {
            Assert.True(request.Serializable);
            if (request.Revision != 0)
            {
                throw new RpcException(new Status(StatusCode.OutOfRange, EtcdErrors.Compacted.Message));
            }

            List<KeyValue> left = [.. Enumerable.Range(0, 100)
                .Select(each => $"/registry/events/{(each < 10 ? 'a' : 'b')}/{each:d2}")
                .Select(key => new KeyValue { Key = ByteString.CopyFromUtf8(key) })
                .Where(pair => pair.Key.Span.SequenceCompareTo(request.Key.Span) >= 0)];
            return Task.FromResult(new RangeResponse
            {
                Header = new ResponseHeader { Revision = 7 },
                Kvs = { left.Take((int)request.Limit) },
                More = left.Count > request.Limit,
            });
        }
    }
}
